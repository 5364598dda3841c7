package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/tiering/manifest"
)

func TestARefusedUndoFirstNamesARestore(t *testing.T) {
	tp := cluster.TopicPartition{Topic: idOf("old")}
	const asOf = " --as-of 1970-01-01T00:00:01.999Z"
	for name, c := range map[string]struct {
		policy, taken string
		finalMs       int64
		flags         string
	}{
		"the usual case":         {"delete", "", 2500, asOf + " --until now --to t-restored"},
		"a compacted topic":      {"compact", "", 2500, asOf + " --to t-restored"},
		"an earlier copy exists": {"compact", "t-restored", 2500, asOf + " --to t-restored-2"},
		"the sweeper's clock is behind": {
			"delete", "", 1500, " --as-of 1970-01-01T00:00:01.499Z --until now --to t-restored",
		},
	} {
		w := newWorld(t, "c", 1, nil)
		w.owns = true
		w.create("t", 1, nil)
		if c.taken != "" {
			w.create(c.taken, 1, nil)
		}
		v := w.survey()
		v.now = time.UnixMilli(3000)
		v.deleted = []catalog.DeletedTopic{{Topic: tp.Topic, Name: "t", Partitions: 1, DeletedMs: 2000}}
		stored := v.partition(tp)
		stored.Manifest = &manifest.Manifest{
			Partition: tp,
			TopicName: "t",
			CreatedMs: 1000,
			Configs:   map[string]string{"cleanup.policy": c.policy},
		}
		stored.Final = &manifest.Manifest{TopicName: "t", Deleted: true, CreatedMs: c.finalMs}

		refusal := newPlan(v, Request{Names: []string{"t"}}, w.broker, "").obstacleError().Error()

		parts := strings.Split(refusal, "`")
		require.Equal(t, "strandline topic restore "+tp.Topic.String()+c.flags+" --execute", parts[1], name)
		require.Contains(t, parts[2], "costs all records of the present one", name)
		require.Equal(t, "strandline topic delete t", parts[3], name)
		byID := newPlan(v, Request{Names: []string{tp.Topic.String()}}, w.broker, "").obstacleError()
		require.EqualError(t, byID, refusal, "the status prints the id")
	}
}

func TestALostClustersTopicIsRestoredAsOfItsLastManifest(t *testing.T) {
	old, w := lostCluster(t), newWorld(t, "new", 1, nil)
	w.recoverTopic("urgent")
	w.createAgain("rest")
	v := w.survey(old)
	tp := cluster.TopicPartition{Topic: idOf("rest")}
	v.partition(tp).Manifest = &manifest.Manifest{Partition: tp, TopicName: "rest", CreatedMs: 7000}
	require.Regexp(t, "topic restore "+tp.Topic.String()+" --as-of 1970-01-01T00:00:07Z .*topic delete rest",
		newPlan(v, Request{}, w.broker, "").plan.Lost[0].Text)
}

func TestARestoreBeforeTheTakeoverNamesTheStore(t *testing.T) {
	old, w := lostCluster(t), newWorld(t, "new", 1, nil)
	w.broker.Store.URL = "s3://b/p"
	w.createAgain("rest")
	v := w.survey(old)
	tp := cluster.TopicPartition{Topic: idOf("rest")}
	v.partition(tp).Manifest = &manifest.Manifest{Partition: tp, TopicName: "rest", CreatedMs: 7000}
	require.Regexp(t, "topic restore .* --set '?remote.store.url=s3://b/p'? .*name them with --topic.*topic delete rest",
		newPlan(v, Request{}, w.broker, "").obstacleError().Error())
}

func TestTheNameOfACopyFitsTheLimit(t *testing.T) {
	p := planner{storeScan: newWorld(t, "c", 1, nil).survey()}
	require.Len(t, p.freeNameForCopy(strings.Repeat("x", cluster.MaxTopicNameLength)), cluster.MaxTopicNameLength)
}

// createAgain creates a topic with a new id under a name that the lost cluster had.
func (w *world) createAgain(name string) {
	w.do(command.TopicCreated{ID: idOf("again"), Name: name, Partitions: 1},
		command.PartitionsAdded{Topic: idOf("again"), Total: 1, Partitions: []command.NewPartition{newPartition(1)}})
}
