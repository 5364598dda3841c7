package replication

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/cluster"
)

// fileChecker is Config.CheckFiles. It keeps the last request.
type fileChecker struct {
	asked    checkRequest
	progress partition.CopyProgress
	err      error
}

func (f *fileChecker) install(c *Config) {
	c.CheckFiles = func(tp cluster.TopicPartition, check partition.CopyCheck) (partition.CopyProgress, error) {
		f.asked = checkRequest{tp, check}
		return f.progress, f.err
	}
}

// The caller deletes its own records if the check passes.
func TestOnlyASoundHostedReplicaPassesItsCheck(t *testing.T) {
	files := &fileChecker{progress: partition.CopyProgress{Next: 8, End: 9}}
	simulate(t, files.install, func(w *world) {
		leader, _ := w.pair(0, nil)
		want := checkRequest{leader.TopicPartition(), partition.CopyCheck{From: 3, Verify: true, Next: 5}}
		check := func() (partition.CopyProgress, error) {
			return w.two.CheckReplica(w.Context(), 1, want.TopicPartition, want.CopyCheck)
		}
		progress, err := check()
		require.NoError(w, err)
		require.Equal(w, files.progress, progress)
		require.Equal(w, want, files.asked)

		files.err = errors.New("a segment is lost")
		_, err = check()
		require.Error(w, err)

		files.err = nil
		w.one.Removed(want.TopicPartition)
		_, err = check()
		require.Error(w, err, "the replica has left")

		w.sources.Store(cluster.BrokerID(1), "gone:9092")
		_, err = check()
		require.Error(w, err, "the broker is away")
	})
}

func TestALeaderVerifiesTheBatchThatItsFollowerRejects(t *testing.T) {
	files := &fileChecker{}
	simulate(t, files.install, func(w *world) {
		leader, _ := w.pair(0, func(_, f *replica) {
			f.onAppend = func(fetched partition.Fetched) error {
				if fetched.Offset == 1 {
					return partition.ErrCorruptBatch
				}
				return nil
			}
		})
		leader.write(10)
		leader.write(10)
		want := checkRequest{leader.TopicPartition(), partition.CopyCheck{From: 1, Verify: true, Next: 1}}
		require.Equal(w, want, files.asked)
	})
}
