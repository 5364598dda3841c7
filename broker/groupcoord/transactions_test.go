package groupcoord

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/broker/txn"
	"strandline/broker/txnroute"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// unstable stands for ErrUnstableOffset in place of an offset.
const unstable = cluster.Offset(-88)

// Verify implements Verifier.
func (k *kit) Verify(_ context.Context, v txnroute.Verification) []error {
	if k.verify == nil {
		return nil
	}
	return []error{k.verify(v)}
}

// transacting runs a test on group "g" and topic "t".
func transacting(t *testing.T, run func(t *testing.T, k *kit), props ...string) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.apply(image.Empty().BaseLevelRecords()...)
		k.w.topic(txn.Topic, 1)
		k.w.topic("t", 1)
		run(t, k)
	}, props...)
}

// offer commits an offset in a producer's transaction.
func (k *kit) offer(producer cluster.ProducerID, o cluster.Offset) error {
	t, _ := k.w.Image().Topic("t")
	res, err := k.groups.CommitInTransaction(k.t.Context(), "g", group.Transaction{ID: "id", ProducerID: producer},
		group.CommitRequest{Generation: -1, Partitions: []group.CommitPartition{{Topic: "t", TopicID: t.ID, Offset: o}}})
	return errors.Join(append(res.Partitions, err)...)
}

func (k *kit) startOffer(producer cluster.ProducerID, o cluster.Offset) *later[bool] {
	return start(func() (bool, error) { return true, k.offer(producer, o) })
}

// end writes a marker. It does not wait for the view.
func (k *kit) end(producer cluster.ProducerID, commit bool) {
	ack, err := k.of("g").AppendMarker(partition.Marker{ProducerID: producer, Commit: commit})
	require.NoError(k.t, err)
	if ack != nil {
		require.NoError(k.t, ack.Err())
	}
}

// fetches checks the answers without and with RequireStable.
func (k *kit) fetches(plain, stable cluster.Offset) {
	k.t.Helper()
	require.Equal(k.t, plain, k.committed("g", "t"))
	for _, all := range []bool{false, plain != cluster.NoOffset} {
		res, err := k.groups.FetchOffsets(k.t.Context(), "g", group.OffsetFetchRequest{
			MemberEpoch:   -1,
			RequireStable: true,
			All:           all,
			Partitions:    []group.FetchPartition{{Topic: "t"}},
		})
		require.NoError(k.t, err)
		got := res.Offsets[0]
		if errors.Is(got.Err, group.ErrUnstableOffset) {
			got.Offset = unstable
		}
		require.Equal(k.t, stable, got.Offset)
	}
}

// TestOffsetsFollowTheModel mixes all writes to one key with reloads. Each write commits
// a higher offset than the one before, so the highest decided one must win.
func TestOffsetsFollowTheModel(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			transacting(t, func(t *testing.T, k *kit) { followModel(t, k, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func followModel(t *testing.T, k *kit, random *rand.Rand) {
	decided, open := cluster.NoOffset, map[cluster.ProducerID]cluster.Offset{}
	for o := range cluster.Offset(200) {
		producer := cluster.ProducerID(random.IntN(3))
		switch step := random.IntN(24); {
		case step < 8:
			require.NoError(t, k.offer(producer, o))
			open[producer] = o
		case step < 17:
			commit := step < 14
			k.end(producer, commit)
			if pending, ok := open[producer]; ok && commit {
				decided = max(decided, pending)
			}
			delete(open, producer)
		case step < 19:
			require.NoError(t, k.commit("g", "t", o, group.JoinResponse{}))
			decided = o
		case step == 19:
			k.restart()
		case step == 20:
			k.close()
			require.NoError(t, k.fs.RemoveAll("/m/views"))
			k.open()
		case step == 21:
			k.resign(k.of("g"))
			k.again(k.of("g"))
		case decided == cluster.NoOffset && len(open) == 0:
			require.ErrorIs(t, k.groups.Delete(t.Context(), "g"), group.ErrGroupIDNotFound)
		case step == 22:
			require.NoError(t, k.groups.Delete(t.Context(), "g"))
			decided, open = cluster.NoOffset, map[cluster.ProducerID]cluster.Offset{}
		default:
			_, err := k.groups.DeleteOffsets(t.Context(), "g", group.OffsetDeleteRequest{
				Partitions: []group.PartitionName{{Topic: "t"}},
			})
			require.NoError(t, err)
			decided, open = cluster.NoOffset, map[cluster.ProducerID]cluster.Offset{}
		}
		stable := decided
		if len(open) > 0 {
			stable = unstable
		}
		k.fetches(decided, stable)
		require.Equal(t, stable != cluster.NoOffset, len(k.list()) == 1)
	}
}

func TestMarkerCountsOnceItIsCommitted(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		require.NoError(t, k.offer(1, 5))
		k.of("g").hold()
		k.end(1, true)
		k.fetches(cluster.NoOffset, unstable)
		k.of("g").let()
		k.fetches(5, 5)
	})
}

func TestPendingOffsetHoldsOffExpiry(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		require.NoError(t, k.commit("g", "t", 1, group.JoinResponse{}))
		k.of("g").hold()
		offering := k.startOffer(1, 2)
		k.pass() // while the offset is in flight
		k.of("g").let()
		offering.wait(t)
		k.pass()
		k.fetches(1, unstable)
		k.end(1, true)
		k.fetches(2, 2)
		k.pass()
		k.fetches(cluster.NoOffset, cluster.NoOffset)
	}, "offsets.retention.minutes", "1", "offsets.commit.timeout.ms", "3600000")
}

func TestPendingOffsetOfADeletedTopicNeverCounts(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		require.NoError(t, k.offer(1, 5))
		old, _ := k.w.Image().Topic("t")
		k.w.apply(command.TopicDeleted{Topic: old.ID})
		k.w.topic("t", 1)
		k.pass()
		k.fetches(cluster.NoOffset, cluster.NoOffset)
		k.end(1, true)
		k.fetches(cluster.NoOffset, cluster.NoOffset)

		require.NoError(t, k.offer(1, 2))
		k.pass() // finds the old topic's offset under the same key
		k.end(1, true)
		k.fetches(2, 2)
	})
}

// kafkajs does not retry the error that TxnOffsetCommit gives it while the offsets partition loads.
func TestOffsetsWaitForALoadingPartition(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		r := k.of("g")
		r.hold()
		undecided := start(func() (bool, error) { return true, k.commit("g", "t", 3, group.JoinResponse{}) })
		k.resign(r)
		require.False(t, undecided.pending())
		k.again(r) // the load lasts until the high watermark has passed that commit

		began := time.Now()
		require.ErrorIs(t, k.offer(1, 5), group.ErrCoordinatorLoading)
		require.InDelta(t, time.Second, time.Since(began), float64(100*time.Millisecond), "the wait has an end")

		offer := k.startOffer(1, 7)
		require.True(t, offer.pending())
		r.let()
		offer.wait(t)
		k.end(1, true)
		k.fetches(7, 7)
	})
}

func TestLateOffsetsOpenNoTransaction(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		k.verify = func(v txnroute.Verification) error {
			require.Equal(t, []txn.Partition{{Topic: Topic, Partition: k.of("g").TopicPartition().Partition}}, v.Partitions)
			k.end(1, false) // while the verdict is on its way
			k.verify = func(txnroute.Verification) error { return txn.ErrAbortable }
			return nil
		}
		require.ErrorIs(t, k.offer(1, 5), txn.ErrAbortable)
		require.ErrorIs(t, k.offer(cluster.NoProducerID, 5), txn.ErrInvalidProducerIDMapping)
		k.fetches(cluster.NoOffset, cluster.NoOffset)
	})
}

func TestFencedProducerFailsNoOtherRequest(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		member := k.stable("g", "t")
		gate := make(chan struct{})
		require.NoError(t, k.runtime.Do(k.of("g").TopicPartition().Partition,
			func(time.Time, coordruntime.Machine, *coordruntime.Tx) { <-gate }))
		synctest.Wait() // the shard holds that event alone, so it takes the next ones together
		fenced := k.startOffer(1, 5)
		beating := start(func() (bool, error) { return true, k.heartbeat("g", member) })
		committing := start(func() (bool, error) { return true, k.commit("g", "t", 3, member) })
		_, err := k.of("g").AppendMarker(partition.Marker{ProducerID: 1, ProducerEpoch: 1})
		close(gate)
		require.NoError(t, err)
		beating.wait(t)
		committing.wait(t)
		<-fenced.done
		require.ErrorIs(t, fenced.err, partition.ErrInvalidProducerEpoch)
		k.fetches(3, 3)
	})
}
