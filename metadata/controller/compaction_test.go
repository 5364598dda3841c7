package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const policyKey = "cleanup.policy"

// configured creates a topic with overrides, which are given as key, value, key and so on.
func configured(name string, pairs ...string) request.CreateTopics {
	req := creation(name, 1, -1)
	req.Topics[0].Configs = map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		req.Topics[0].Configs[pairs[i]] = pairs[i+1]
	}
	return req
}

func with(req request.AlterConfigs, key, value string) request.AlterConfigs {
	req.Resources[0].Ops = append(req.Resources[0].Ops, request.ConfigOp{Key: key, Value: value})
	return req
}

// switchOn has the local log start offsets of brokers 1, 2 and so on.
func (f *fleet) switchOn(starts ...cluster.Offset) request.AlterConfigs {
	req := setting(image.RemoteStorageEnableKey, "true")
	req.Resources[0].LocalStarts = f.switchOff(starts...).Resources[0].LocalStarts
	return req
}

func (f *fleet) summary() catalog.Summary {
	sum, _, _ := f.Partition(f.tp())
	return sum
}

// rewriteOfA returns the requests that replace the segment of tieredFleet.
func (f *fleet) rewriteOfA() (request.StartSegment, request.SwapSegments) {
	span := request.SegmentSpan{ID: segmentID("b"), End: 100, Key: "b"}
	return request.StartSegment{Partition: f.tp(), Span: span, Deadline: f.now.AddDate(0, 0, 1), Rewrite: true},
		request.SwapSegments{
			Partition: f.tp(),
			Inputs:    []cluster.SegmentID{segmentID("a")},
			Output:    span.ID,
			Object:    request.ObjectSummary{SegmentBytes: 1, IndexPosition: 1, ObjectBytes: 1, Rewritten: true},
		}
}

func TestCompactingATieredTopicImportsNothing(t *testing.T) {
	f := newFleet(t, 1).on(1)
	f.must(setting(image.RemoteStorageEnableKey, "true"))
	f.must(setting(policyKey, "compact"))
	require.False(t, f.summary().Importing(), "a tiered topic's objects are only indexed")
}

func TestBrokerKeyTiersNewCompactedTopics(t *testing.T) {
	f := newFleet(t, 2)
	tiered := func(name string, pairs ...string) bool {
		f.must(configured(name, append(pairs, policyKey, "compact")...))
		return f.topic(name).Tiered
	}
	require.False(t, tiered("before"))
	f.fence(2)
	f.machine(2).Defaults["log.remote.storage.compacted.enable"] = "true"
	f.boot(2)
	require.False(t, tiered("declined", image.RemoteStorageEnableKey, "false"))
	require.False(t, tiered("__consumer_offsets"))
	require.True(t, tiered("changelog"))

	internal := f.switchOn()
	internal.Resources[0].Name = "__consumer_offsets"
	require.ErrorContains(t, f.ask(internal), "internal topic __consumer_offsets cannot be tiered")
	require.ErrorContains(t, f.ask(configured("__transaction_state", policyKey, "compact", image.RemoteStorageEnableKey,
		"true")), "cannot be tiered")
}

func TestDefaultPolicyCannotCompactATieredTopic(t *testing.T) {
	policy := func(broker string, op request.ConfigOp) request.AlterConfigs {
		op.Key = "log.cleanup.policy"
		return request.AlterConfigs{
			Resources: []request.AlterConfig{{Kind: request.BrokerResource, Name: broker, Ops: []request.ConfigOp{op}}},
		}
	}
	f := tieredFleet(t)
	f.must(policy("1", request.ConfigOp{Value: "delete"})) // the controller's own override hides nothing
	for _, broker := range []string{"", "1", "2"} {
		require.ErrorContains(t, f.ask(policy(broker, request.ConfigOp{Value: "compact"})), "tiered topic t would take it")
	}
	f.must(setting(policyKey, "delete"))
	f.must(policy("", request.ConfigOp{Value: "compact"}))
	f.must(policy("1", request.ConfigOp{Op: request.ConfigDelete}))
	inherit := setting(policyKey, "")
	inherit.Resources[0].Ops[0].Op = request.ConfigDelete
	require.ErrorContains(t, f.ask(inherit), "Set cleanup.policy on the topic itself")
	require.ErrorContains(t, f.ask(configured("u", image.RemoteStorageEnableKey, "true")),
		"Set cleanup.policy on the topic itself")
}

func TestAnErasureIsSwappedInUnlessTheTopicIsProtected(t *testing.T) {
	f := tieredFleet(t)
	start, swap := f.rewriteOfA()
	f.must(start)
	f.must(setting("deletion.protection", "true"))
	require.ErrorContains(t, f.ask(swap), "deletion.protection")
	f.must(setting("deletion.protection", "false"))
	f.must(swap)
	require.EqualValues(t, 100, f.summary().Floor)
}

func TestOnlyACompactedTopicIsCompacted(t *testing.T) {
	f := tieredFleet(t)
	start, swap := f.rewriteOfA()
	swap.FilteredAt = 100
	f.must(setting(policyKey, "compact"))
	f.must(start)
	f.must(setting(policyKey, "delete"))
	require.ErrorContains(t, f.ask(swap), "not compacted in the tier")
	require.ErrorContains(t, f.ask(request.RecordCleanPoint{Partition: f.tp(), Offset: 100}), "not compacted in the tier")
	f.must(setting(policyKey, "compact"))
	f.must(swap)
	require.EqualValues(t, 100, f.summary().Floor)
}

func TestTheTierOfACompactedTopicStaysOn(t *testing.T) {
	f := tieredFleet(t)
	f.must(setting(policyKey, "compact"))
	start, swap := f.rewriteOfA()
	f.must(start)
	f.must(swap)
	require.Regexp(t, "holds the only copy.*local.retention.bytes=-1.*To delete those keys instead, set cleanup.policy",
		f.ask(f.switchOff(0, 0, 0)))
	require.Regexp(t, "only uploaded records are compacted. Set it to false, or set cleanup.policy=delete",
		f.ask(setting("remote.log.copy.disable", "true")))

	f.must(setting(policyKey, "delete"))
	require.EqualValues(t, 100, f.summary().Floor)
	f.must(f.switchOff(0, 40, 100))
	require.EqualValues(t, 100, f.logStart(), "local copies below the floor may hold deleted keys")
}

// The objects of the earlier tier hold values whose tombstones the replicas may have removed.
func TestTieringACompactedTopicAgainDiscardsItsOldObjects(t *testing.T) {
	f := tieredFleet(t)
	f.must(f.switchOff(40, 70, 100))
	f.must(setting(policyKey, "compact"))
	require.ErrorContains(t, f.ask(f.switchOn(40, 40)), "broker 3 may still need records")
	require.ErrorContains(t, f.ask(f.switchOn(40, 70, 40)), "broker 2 may still need records")
	require.EqualValues(t, 1, f.summary().LiveCount)

	out := f.c.Handle(f.switchOn(40, 40, 0), f.now)
	for _, cmd := range out.Commands {
		require.NoError(t, f.apply(cmd))
		require.True(t, !f.topic("t").Tiered || f.summary().Importing(), "N9")
	}
	f.newController()
	require.True(t, f.topic("t").Tiered)
	require.Zero(t, f.summary().LiveCount)
	require.EqualValues(t, 40, f.logStart())

	span := request.SegmentSpan{ID: segmentID("b"), End: 150, Key: "b"}
	upload := request.StartSegment{Partition: f.tp(), Span: span, Deadline: f.now.AddDate(0, 0, 1)}
	require.ErrorContains(t, f.ask(upload), "has not begun the import")
	f.must(request.BeginImport{Partition: f.tp(), End: 150})
	f.must(upload)
	f.must(request.PublishSegment{
		Partition: f.tp(),
		ID:        span.ID,
		Object:    request.ObjectSummary{SegmentBytes: 1, IndexPosition: 1, ObjectBytes: 1, Imported: true},
	})
	require.False(t, f.summary().Importing())
	require.EqualValues(t, 150, f.summary().Floor)
}

func TestSwitchingTheTierOffCancelsAnImport(t *testing.T) {
	f := tieredFleet(t)
	f.must(request.BeginImport{Partition: f.tp(), End: 150})
	f.must(f.switchOff())
	require.False(t, f.summary().Importing())
	require.Zero(t, f.logStart())
	require.ErrorContains(t, f.ask(request.BeginImport{Partition: f.tp(), End: 150}), "not tiered")
}

func TestImportOfACompactedTopicCanBeCancelledUntilAPartitionHasEndedIt(t *testing.T) {
	f := tieredFleet(t)
	f.must(setting(policyKey, "compact"))
	f.must(request.BeginImport{Partition: f.tp(), End: 150})
	require.ErrorContains(t, f.ask(f.switchOff(0, 100, 0)), "broker 2 lacks the first records")
	f.must(f.switchOff(0, 0, 0))
	require.False(t, f.summary().Importing() || f.topic("t").Tiered)
	require.Zero(t, f.logStart())

	f = tieredFleet(t)
	f.must(setting(policyKey, "compact"))
	f.must(request.CreatePartitions{Topics: []request.MorePartitions{{Name: "t", Total: 2}}})
	second := cluster.TopicPartition{Topic: f.tp().Topic, Partition: 1}
	f.must(request.BeginImport{Partition: second, End: 150})
	require.ErrorContains(t, f.ask(f.switchOff(0, 0, 0)), "has ended for partition 0")
}

func (f *fleet) startAhead(name string, base cluster.Offset) request.StartSegment {
	span := request.SegmentSpan{ID: segmentID(name), Base: base, End: base + 100, Key: name}
	return request.StartSegment{Partition: f.tp(), Span: span, Deadline: f.now.AddDate(0, 0, 1), Ahead: true}
}

func TestSegmentsArePublishedInOrderUpToTheFirstRefusal(t *testing.T) {
	f := tieredFleet(t)
	publish := func(names ...string) (req request.PublishSegments) {
		for _, name := range names {
			req.Segments = append(req.Segments, request.PublishSegment{
				Partition: f.tp(),
				ID:        segmentID(name),
				Object:    request.ObjectSummary{SegmentBytes: 1, IndexPosition: 1, ObjectBytes: 1},
			})
		}
		return req
	}
	f.must(f.startAhead("d", 300))
	f.must(f.startAhead("c", 200))
	f.must(f.startAhead("b", 100))
	require.ErrorIs(t, f.ask(publish("b", "d", "c")), request.ErrSegmentNotContiguous)
	require.EqualValues(t, 200, f.summary().RemoteEnd)
	f.must(publish("b", "c", "d"))
	require.EqualValues(t, 400, f.summary().RemoteEnd)
}

func TestARepairLeavesTheFloor(t *testing.T) {
	f := tieredFleet(t)
	_, segments, _ := f.Partition(f.tp())
	bad, _, _ := segments.Segment(segmentID("a"))
	start, swap := f.rewriteOfA()
	swap.Object = bad.Object
	f.must(start)

	other := swap
	other.Object.RecordCount++
	require.ErrorIs(t, f.ask(other), request.ErrInvalidRequest)
	f.must(swap)
	f.must(swap)
	require.EqualValues(t, 1, f.summary().Generation)
	require.Zero(t, f.summary().Floor)
}
