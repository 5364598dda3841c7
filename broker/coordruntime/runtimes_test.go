package coordruntime_test

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/coordruntime"
	"strandline/broker/groupcoord"
	"strandline/broker/partition"
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

// undecided is a partition that is led; of its log nothing is decided until a later
// shard finds it empty.
type undecided struct {
	tp    cluster.TopicPartition
	later atomic.Bool
	woken atomic.Pointer[partition.Waiter]
}

func (u *undecided) TopicPartition() cluster.TopicPartition { return u.tp }

func (u *undecided) LogState() partition.LogState {
	if u.later.Load() {
		return partition.LogState{Leading: true, LeaderEpoch: 1}
	}
	return partition.LogState{Leading: true, LogEndOffset: 1}
}

func (u *undecided) EpochAt(cluster.Offset) (cluster.LeaderEpoch, bool) {
	return cluster.NoLeaderEpoch, false
}

func (u *undecided) ReadDecided(dst []byte, _ cluster.Offset, _ int) ([]byte, error) { return dst, nil }

func (u *undecided) Append(partition.AppendRequest) (partition.AppendResult, *partition.PendingAck, error) {
	return partition.AppendResult{}, nil, partition.ErrNotLeader
}

func (u *undecided) BeginVerification(producerstate.TxnWrite) (none producerstate.VerificationGuard, _ error) {
	return none, partition.ErrNotLeader
}

func (u *undecided) FlushAppended()                 {}
func (u *undecided) AddWaiter(w *partition.Waiter)  { u.woken.Store(w) }
func (u *undecided) RemoveWaiter(*partition.Waiter) {}

// quiet is a machine that does nothing.
type quiet struct{}

func (quiet) Load(time.Time, coordruntime.Reader) error { return nil }
func (quiet) Deadline() time.Time                       { return time.Time{} }
func (quiet) Tick(time.Time, *coordruntime.Tx)          {}
func (quiet) Unload(error)                              {}

// Ready means that the coordinators are loaded. One that cannot load, or takes too
// long, does not hold up the start.
func TestAStartWaitsForCoordinatorsAndNotForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		views, err := coordruntime.OpenViews(coordruntime.ViewsConfig{FS: disktest.NewCrash(1), Dir: "/views"})
		require.NoError(t, err)
		var logged bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&logged, nil))
		r := coordruntime.New(coordruntime.Config{
			Topic:      groupcoord.Topic,
			Views:      views,
			Schema:     groupcoord.Schema{},
			NewMachine: func(int32, cluster.LeaderEpoch) coordruntime.Machine { return quiet{} },
		})
		all := coordruntime.Runtimes{groupcoord.Topic: r}
		defer func() {
			require.NoError(t, r.Close())
			require.NoError(t, views.Close())
		}()
		require.True(t, all.StartupWaitOver(0, logger), "nothing is led")
		require.Empty(t, logged.String())

		p := &undecided{}
		r.Host(p)
		synctest.Wait()
		require.False(t, all.StartupWaitOver(30*time.Second-1, logger))
		require.Equal(t, []string{"coordinators: 1 partitions of __consumer_offsets are loading"}, all.LoadingReasons())
		require.True(t, all.StartupWaitOver(30*time.Second, logger), "not for ever")
		require.Contains(t, logged.String(), "still loading")
		logged.Reset()

		p.later.Store(true)
		p.woken.Load().C <- struct{}{}
		time.Sleep(2 * time.Second)
		require.True(t, all.StartupWaitOver(0, logger))
		require.Contains(t, logged.String(), `msg="coordinators loaded" topic=__consumer_offsets partitions=1 failed=0`)
		require.Empty(t, all.LoadingReasons())
	})
}
