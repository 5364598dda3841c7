package partition

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/config"
)

func TestFollowerTakesOnlyWholeValidBatches(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, _, b, _ *member) {
		whole := slices.Concat(c.batchAt(0, 0), c.batchAt(5, 0), c.batchAt(1<<32, 0))
		end := cluster.Offset(1<<32 + 1)
		require.NoError(t,
			b.AppendFetched(Fetched{Records: slices.Concat(whole, c.batchAt(end, 0)[:70]), HighWatermark: end + 9}))
		require.Equal(t, end, b.HighWatermark())

		damaged := c.batchAt(end, 0)
		damaged[70]++
		for _, records := range [][]byte{
			damaged, c.batchAt(end, 1), c.batchAt(3, 0), slices.Concat(c.batchAt(end+1, 0), c.batchAt(end, 0)),
		} {
			require.ErrorIs(t, b.AppendFetched(Fetched{Offset: end, Records: records}), ErrCorruptBatch)
		}
		require.NoError(t, b.AppendFetched(Fetched{Records: whole}), "a repeated answer")
		require.ErrorIs(t, b.AppendFetched(Fetched{LeaderEpoch: 1, Offset: end}), ErrFencedLeaderEpoch)
		require.ErrorIs(t, b.RestartAtLogStart(0, 0), ErrOffsetOutOfRange)

		require.NoError(t, b.log.Flush(t.Context()))
		c.open(b, b.crash.Clone(nil), Checkpoints{})
		require.Equal(t, whole, c.content(b, 0), "recovery keeps the gaps")
	})
}

func TestNextLeaderAcknowledgesARetryOnceItIsReplicated(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		_, first, err := a.produce(c.batch(2, idempotent(7, 0, 0)))
		require.NoError(t, err)
		c.fetch(1, b)
		c.elect(b.id, b.id, z.id)
		c.tellAll()
		require.ErrorIs(t, first.Err(), ErrNotLeader)
		result, again, err := b.produce(c.batch(2, idempotent(7, 0, 0)))
		require.NoError(t, err)
		require.True(t, result.Duplicate)
		require.False(t, answered(again))
		c.fetch(2, z)
		require.NoError(t, again.Err())
	})
}

func TestFollowerWithAFullDiskDropsOutAndReturns(t *testing.T) {
	settings := testSettings()
	settings.MinInsyncReplicas = 3
	withTrio(t, settings, func(t *testing.T, c *trio, a, b, z *member) {
		c.fetch(1, b, z)
		for range 3 {
			c.wait(2 * testLag)
			a.CheckISR(time.Now(), testLag)
		}
		ack := c.write(a, 1)
		c.wait(2 * testLag)
		a.CheckISR(time.Now(), testLag)
		require.Empty(t, c.proposals, "idle time and a pause of the leader are no lag")

		z.full = true
		c.fetch(2, b)
		c.ask(z, 1000)
		require.ErrorIs(t, z.arrive(), ErrDiskFull)
		c.wait(testLag + 1)
		a.CheckISR(time.Now(), testLag)
		require.NoError(t, c.decide(c.takeProposal()))
		require.Equal(t, []cluster.BrokerID{a.id, b.id}, c.state.ISR)
		c.tellAll()
		require.ErrorIs(t, ack.Err(), ErrNotEnoughReplicasAfterAppend)
		require.Zero(t, a.HighWatermark())

		z.full = false
		c.settle()
		require.EqualValues(t, 1, a.HighWatermark())
	})
}

func TestExpansionOfUnknownOutcomeCountsUntilItIsSettled(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, _ *member) {
		c.setISR(a.id)
		c.tellAll()
		_, err := a.Read(ReadRequest{Replica: b.id, ReplicaEpoch: b.epoch - 1})
		require.ErrorIs(t, err, ErrNotLeader, "an earlier incarnation")
		_, err = a.Read(ReadRequest{Replica: b.id, ReplicaEpoch: b.epoch + 1})
		require.NoError(t, err)
		require.Empty(t, c.proposals, "an incarnation that the image does not have yet")

		c.fetch(1, b)
		expansion := c.takeProposal()
		expansion.Done(context.DeadlineExceeded)
		ack := c.write(a, 1)
		c.wait(isrProposalBackoff)
		a.CheckISR(time.Now(), testLag)
		require.False(t, answered(ack))
		require.NoError(t, c.decide(c.takeProposal()))
		c.tellAll()
		require.NoError(t, ack.Err())
		require.Error(t, c.decide(expansion))
		require.False(t, a.mu.sync.find(b.id).hasFetched, "only a new fetch leads to a new proposal")
	})
}

// After a failover, thousands of partitions wait for a follower or for the controller at once.
func TestISRChecksDoNotPoll(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		c.fetch(1, b)
		c.checkISR(a)
		require.Equal(t, time.Now().Add(testLag), a.nextCheck, "a member has not fetched")

		c.wait(testLag + 1)
		c.checkISR(a)
		require.Zero(t, a.nextCheck, "the proposal is under way")
		c.takeProposal().Done(context.DeadlineExceeded)
		c.checkISR(a)
		c.wait(isrProposalBackoff)
		c.checkISR(a)
		require.NoError(t, c.decide(c.takeProposal()))

		b.changed.Store(false)
		c.tellAll()
		require.Equal(t, []cluster.BrokerID{a.id, b.id}, b.Role().ISR)
		require.False(t, b.changed.Load(), "another follower's lag gives this one no work")
		c.checkISR(a)
		require.Zero(t, a.nextCheck)

		c.wait(isrExpandBackoff)
		c.fetch(1, z)
		require.Len(t, c.proposals, 1)
		c.checkISR(a)
		require.Zero(t, a.nextCheck, "the expansion is under way")
	})
}

func TestFollowersWakeOnAppendsAndConsumersOnTheWatermark(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		consumer, follower := NewWaiter(), NewFollowerWaiter()
		a.AddWaiter(consumer)
		a.AddWaiter(follower)
		c.write(a, 1)
		<-follower.C
		c.fetch(2, b)
		require.Empty(t, consumer.C)
		c.fetch(2, z)
		require.Len(t, consumer.C, 1)
		require.Empty(t, follower.C)
		require.Zero(t, testing.AllocsPerRun(100, func() {
			_, _ = a.Read(ReadRequest{Offset: 1, Replica: b.id, ReplicaEpoch: b.epoch})
			_ = b.AppendFetched(Fetched{Offset: 1, HighWatermark: 1})
			b.FetchPosition()
			a.CheckISR(time.Now(), testLag)
		}))
	})
}

func TestStrictFollowerConfirmsOnlyWhatItHasSynced(t *testing.T) {
	settings := testSettings()
	settings.FlushMessages = 1
	withTrio(t, settings, func(t *testing.T, c *trio, a, b, _ *member) {
		slots := make(chan struct{}, 1)
		slots <- struct{}{}
		b.cfg.FlushSlots = func() chan struct{} { return slots }
		c.write(a, 1)
		c.fetch(1, b) // does not wait for the sync
		at, _ := b.FetchPosition()
		require.True(t, at.Unsynced)
		<-slots
		require.NoError(t, b.AwaitSynced(t.Context()))
		require.EqualValues(t, 1, b.FlushedOffset())
	})
}

func TestRegionInFlightNeverShowsTheNextLeadersRecords(t *testing.T) {
	for shared := range cluster.Offset(2) {
		withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
			for range shared {
				c.write(a, 1)
			}
			c.settle()
			c.write(a, 1)
			sending, err := a.Read(ReadRequest{Offset: shared, MaxBytes: 1000, Replica: z.id, ReplicaEpoch: z.epoch})
			require.NoError(t, err)
			defer sending.Release()
			c.elect(b.id, b.id)
			c.tellAll()
			c.write(b, 1)
			c.settle()
			require.Equal(t, c.content(b, 0), c.content(a, 0))
			n, _ := sending.Regions[0].ReadAt(make([]byte, sending.Bytes), 0)
			require.Zero(t, n)
		})
	}
}

func TestFollowerStartsBelowItsOwnLogStartAfterAnUncleanElection(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, _ *member) {
		c.setISR(a.id)
		c.tellAll()
		c.write(a, 4)
		_, err := a.DeleteRecords(t.Context(), 4)
		require.NoError(t, err)
		c.elect(b.id, b.id)
		c.tellAll()
		c.write(b, 4)
		c.settle()
		require.Equal(t, c.content(b, 0), c.content(a, 0))
		require.Zero(t, a.saved.LogStart)
	})
}

// compactedLeader elects m alone, with a copy of a compacted log.
func (tr *trio) compactedLeader(m *member, tombstonesBelow cluster.Offset, batches ...[]byte) {
	require.NoError(tr.t, m.AppendFetched(Fetched{
		LeaderEpoch:     tr.state.LeaderEpoch,
		Records:         slices.Concat(batches...),
		TombstonesBelow: tombstonesBelow,
	}))
	tr.elect(m.id, m.id)
	tr.tellAll()
}

func TestFollowerThatMissedATombstoneCopiesTheLogOnce(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		c.write(a, 1) // its tombstone was at offset 7
		c.fetch(1, z)
		c.compactedLeader(b, 8, c.batchAt(2, 0), c.batchAt(4, 0), c.batchAt(9, 0))
		for _, end := range []cluster.Offset{0, 3, 5, 10} {
			c.ask(z, 1)
			require.NoError(t, z.arrive())
			require.Equal(t, end, z.LogEndOffset())
			require.True(t, b.FollowerIsCopyingCompactedLog())
			c.open(z, z.crash.Kill(), z.saved)
			c.tell(z)
		}
		c.fetch(1, z)
		require.False(t, b.FollowerIsCopyingCompactedLog())
		require.Equal(t, c.content(b, 0), c.content(z, 0))
		require.EqualValues(t, 8, z.CompactedTombstonesBelow())

		c.state.ELR = []cluster.BrokerID{a.id}
		c.tellAll()
		c.fetch(1, a)
		require.EqualValues(t, 10, a.LogEndOffset(), "an electable replica is never emptied")
		c.wait(testLag)
		b.CheckISR(time.Now(), testLag)
		c.wait(testLag + 1)
		b.CheckISR(time.Now(), testLag)
		require.False(t, b.FollowerIsCopyingCompactedLog(), "a copy that stands still does not hold up compaction")
	})
}

func TestDivergenceInsideACompactionGap(t *testing.T) {
	settings := testSettings()
	settings.CleanupPolicy = config.CleanupCompact
	withTrio(t, settings, func(t *testing.T, c *trio, a, b, z *member) {
		c.write(a, 1)
		shared := c.content(a, 0)
		c.write(a, 3) // never replicated: epoch 1 begins at offset 1
		c.elect(z.id, z.id)
		c.tellAll()
		c.compactedLeader(b, 0, shared, c.batchAt(8, 1))
		c.open(z, disktest.NewCrash(1), Checkpoints{})
		c.settle()
		require.Equal(t, c.content(b, 0), c.content(a, 0))
	})
}

func TestFollowerReturnsAfterCompactionAndRetentionWithoutAnAlarm(t *testing.T) {
	settings := testSettings()
	settings.CleanupPolicy = config.CleanupCompact
	withTrio(t, settings, func(t *testing.T, c *trio, a, b, z *member) {
		kept := c.batchAt(0, 0)
		require.NoError(t, z.AppendFetched(Fetched{Records: slices.Concat(kept, c.batchAt(1, 0)), HighWatermark: 2}))
		c.elect(a.id, a.id)
		c.tellAll()
		c.compactedLeader(b, 0, kept, c.batchAt(8, 1))
		c.fetch(2, z)
		require.Equal(t, c.content(b, 0), c.content(z, 0))
		require.EqualValues(t, 1, c.counters.Truncations.Load())

		c.open(z, z.crash.Kill(), Checkpoints{LogStart: 20})
		require.EqualValues(t, 20, z.LogEndOffset())
		require.Zero(t, c.alarms.Load())
	})
}
