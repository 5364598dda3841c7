package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/tiering/inventory"
	"strandline/tiering/objstore"
)

func (w *world) planBranchOf(source *world, names ...string) *attachPlanner {
	return newAttachPlan(&sourceScan{storeScan: w.survey(source)}, Request{Attach: true, Writable: true, Names: names},
		w.broker, objstore.Location{})
}

func (w *world) beginBranch(names ...string) {
	w.do(image.AttachmentRecords("source", true)...)
	for _, name := range names {
		w.create(name, 1, map[string]string{config.AttachModeKey: string(config.AttachBranch)})
	}
}

func TestOnlyARelativeTimeYieldsToThatOfAnEarlierStart(t *testing.T) {
	w := newWorld(t, "view", 1, nil)
	w.create("orders", 1, map[string]string{config.AttachModeKey: string(config.AttachFrozen), config.AttachAsOfKey: "5"})
	for want, r := range map[int64]Request{
		5: {AsOfMs: 9, AsOfIsRelative: true},
		7: {AsOfMs: 7},
		8: {AsOfMs: 8, AsOfIsRelative: true, Names: []string{"other"}},
	} {
		require.Equal(t, want, r.AtEarlierStart(w.img).AsOfMs)
	}
}

func sourceOfBranches(t *testing.T) *world {
	source := newWorld(t, "source", 1, nil)
	source.create("a", 1, nil)
	source.create("b", 1, nil)
	source.do(command.ProducerIDsAllocated{Next: 7000})
	return source
}

func TestABranchStartsItsProducerIDsAboveTheSources(t *testing.T) {
	source, here := sourceOfBranches(t), newWorld(t, "here", 1, nil)
	require.EqualValues(t, 7000+inventory.ProducerIDGap, here.planBranchOf(source).counters.NextProducerID)

	scan := &sourceScan{storeScan: here.survey(source)}
	scan.partition(cluster.TopicPartition{Topic: idOf("a")}).Producer = 5 * inventory.ProducerIDGap
	p := newAttachPlan(scan, Request{Attach: true, Writable: true}, here.broker, objstore.Location{})
	require.EqualValues(
		t,
		6*inventory.ProducerIDGap,
		p.counters.NextProducerID,
		"the snapshot may be older than the objects",
	)

	source.do(command.ProducerIDsAllocated{Next: 1 << 60})
	require.ErrorContains(t, here.planBranchOf(source).obstacleError(), "leaves none for a branch")
}

func TestABranchNeedsANewCluster(t *testing.T) {
	for want, use := range map[string]func(*world){
		"has topics":              func(w *world) { w.create("own", 1, nil) },
		"handed out producer ids": func(w *world) { w.do(command.ProducerIDsAllocated{Next: 1000}) },
		"attached read-only":      func(w *world) { w.do(image.AttachmentRecords("source", false)...) },
	} {
		here := newWorld(t, "here", 1, nil)
		use(here)
		require.ErrorContains(t, here.planBranchOf(sourceOfBranches(t)).obstacleError(), want)
	}
}

func TestAnInterruptedBranchIsFinishedWhole(t *testing.T) {
	source, here := sourceOfBranches(t), newWorld(t, "here", 1, nil)
	here.beginBranch()
	require.False(t, isFinishedBranch(here.img), "the run ended before its first topic")
	here.beginBranch("a", "b")
	here.do(command.TopicHeld{Topic: idOf("a"), Hold: cluster.HoldOffline},
		command.TopicHeld{Topic: idOf("b"), Hold: cluster.HoldOffline},
		command.ProducerIDsAllocated{Next: 7000 + inventory.ProducerIDGap})
	require.False(t, isFinishedBranch(here.img))
	require.ErrorContains(t, here.planBranchOf(source, "a").obstacleError(), "would not finish: b")
	p := here.planBranchOf(source)
	require.NoError(t, p.obstacleError())
	require.Len(t, p.plan.Topics, 2)
}

func TestABranchIsAttachedOnce(t *testing.T) {
	here := newWorld(t, "here", 1, nil)
	here.beginBranch("a")
	repeat := func(r Request) *planner {
		return newRepeatedBranchPlan(here.img, []catalog.DeletedTopic{{Topic: idOf("gone"), Name: "gone"}}, r, here.broker,
			objstore.Location{})
	}
	for _, names := range [][]string{nil, {"a"}, {idOf("a").String()}, {"a", "gone"}} {
		p := repeat(Request{Writable: true, Names: names})
		require.NoError(t, p.obstacleError(), names)
		require.Equal(t, 1, p.plan.AlreadyAttached, names)
	}
	require.ErrorContains(t, repeat(Request{Writable: true, Names: []string{"b"}}).obstacleError(), "attached once")
	require.ErrorContains(t, repeat(Request{Writable: true, AsOfMs: 5}).obstacleError(), "attached already, as branch")
	require.ErrorContains(t, repeat(Request{}).obstacleError(), "add --writable")
}
