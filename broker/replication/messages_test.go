package replication

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/partition"
	"strandline/internal/cluster"
)

func TestTheLeaderLearnsTheWholePosition(t *testing.T) {
	simulate(t, nil, func(w *world) {
		basis := partition.CompactionBasis{End: 1 << 40, Epoch: 2}
		leader, follower := w.one.open(0), w.two.open(0)
		requests := make(chan partition.ReadRequest, 100)
		leader.onRequest = func(req partition.ReadRequest) { requests <- req }
		follower.onPosition = func(at *partition.FetchPosition) {
			at.Offset = 9
			at.LastEpoch = 3
			at.LogStartOffset = 5
			at.MissingBasis = basis
			at.SameLeaderEpochs = 2
		}
		leader.become(1, 4)
		follower.become(1, 4)
		require.Equal(w, partition.ReadRequest{
			Offset:             9,
			MaxBytes:           int(w.two.cfg.PartitionBytes),
			MinOneBatch:        true,
			CurrentLeaderEpoch: 4,
			LastFetchedEpoch:   3,
			Replica:            2,
			ReplicaEpoch:       7,
			ReplicaLogStart:    5,
			SameLeaderEpochs:   2,
			MissingBasis:       basis,
		}, <-requests)
	})
}

func TestTheFollowerLearnsWhatLiesBesideTheRecords(t *testing.T) {
	simulate(t, nil, func(w *world) {
		basis := partition.CompactionBasis{End: 1 << 40, Epoch: 2}
		boundaries := []partition.Boundary{{Base: 1, Age: time.Hour, Idle: time.Minute}, {Base: 2, Age: time.Second}}
		fetched := make(chan partition.Fetched, 100)
		leader, _ := w.pair(0, func(l, f *replica) {
			l.onRead = func(r *partition.ReadResult) error {
				r.Basis = basis
				r.Boundaries = boundaries
				r.TombstonesBelow = 8
				return nil
			}
			f.onAppend = func(f partition.Fetched) error {
				fetched <- f
				return partition.ErrDiskFull
			}
		})
		leader.write(10)
		require.NotEmpty(w, fetched)
		got := <-fetched
		require.Equal(w, basis, got.Basis)
		require.Equal(w, boundaries, got.Boundaries)
		require.EqualValues(w, 8, got.TombstonesBelow)
	})
}

// The records before the divergence may be committed, so the follower must keep them.
func TestAFollowerTruncatesExactlyToTheDivergence(t *testing.T) {
	simulate(t, nil, func(w *world) {
		var fetchedFrom []cluster.Offset
		leader, follower := w.pair(0, func(_, f *replica) {
			f.onAppend = func(f partition.Fetched) error {
				fetchedFrom = append(fetchedFrom, f.Offset)
				return nil
			}
		})
		leader.write(10)
		leader.become(1, 1)
		follower.become(1, 1)
		leader.write(10)
		follower.become(2, 2) // neither hears from the other while both lead
		follower.write(20)
		leader.write(30)
		leader.become(1, 3)
		follower.become(1, 3)
		pass(time.Second)
		w.same(leader, follower)
		require.Equal(w, []cluster.Offset{0, 1, 2}, fetchedFrom)
	})
}

func TestRecordsThatCannotBeReadFailOnlyTheirPartition(t *testing.T) {
	simulate(t, nil, func(w *world) {
		var unreadable atomic.Bool
		leader, follower := w.pair(0, func(l, _ *replica) {
			l.onRead = func(r *partition.ReadResult) error {
				if unreadable.Load() && r.Bytes > 0 {
					r.Regions[0].Position = 1 << 30
				}
				return nil
			}
		})
		unreadable.Store(true)
		leader.write(10)
		require.Zero(w, follower.LogEndOffset())
		require.Equal(w, 1, w.two.counted("errors"))
		require.Len(w, w.one.sessions, 1)
		unreadable.Store(false)
		pass(time.Second)
		w.same(leader, follower)
	})
}

// A follower empties its log on the first two codes.
func TestOnlyAMissingOffsetMakesAFollowerRestart(t *testing.T) {
	for err, want := range map[error]*kerr.Error{
		partition.ErrOffsetOutOfRange:  kerr.OffsetOutOfRange,
		partition.ErrMovedToTier:       kerr.OffsetMovedToTieredStorage,
		partition.ErrFencedLeaderEpoch: kerr.FencedLeaderEpoch,
		partition.ErrClosed:            kerr.NotLeaderForPartition,
		partition.ErrStorage:           kerr.KafkaStorageError,
	} {
		require.Equal(t, want.Code, errorCodeOf(fmt.Errorf("read: %w", err)), err)
	}
}

func TestOnlyTheAnswerToTheLastRequestIsTaken(t *testing.T) {
	frame := func(correlation byte, code int16) []byte {
		resp := kmsg.FetchResponse{Version: fetchVersion, ErrorCode: code}
		return resp.AppendTo([]byte{0, 0, 0, correlation, 0})
	}
	var resp kmsg.FetchResponse
	require.NoError(t, decodeResponse(frame(2, codeNone), 2, &resp))
	require.Error(t, decodeResponse(frame(1, codeNone), 2, &resp))
	require.Error(t, decodeResponse(frame(2, kerr.FetchSessionIDNotFound.Code), 2, &resp))
	whole := frame(2, codeNone)
	for n := range whole {
		require.Error(t, decodeResponse(whole[:n], 2, &resp), "cut to %d bytes", n)
	}
}
