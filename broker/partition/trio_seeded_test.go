package partition

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

// TestReplicasUnderFaults mixes late images, fetches and proposals with elections, power
// losses and wiped disks. After each step, every member of the controller's ISR must hold
// every acknowledged batch and no deleted record.
func TestReplicasUnderFaults(t *testing.T) {
	seeds, truncations, acked := 300, int64(0), 0
	if testing.Short() {
		seeds = 60
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				settings := testSettings()
				settings.SegmentBytes, settings.MinInsyncReplicas = 600, int32(1+seed/2%2)
				if seed%2 == 1 {
					settings.FlushMessages = 1
				}
				s := &storm{trio: newTrio(t, seed, settings), waiting: map[*PendingAck]recordbatch.Batch{}}
				s.state.Bucket = seed%5 == 4
				for range 600 {
					s.step(s.members[s.rng.IntN(3)])
					s.check()
				}
				s.finish()
				truncations, acked = truncations+s.counters.Truncations.Load(), acked+len(s.acked)
			})
		})
	}
	t.Logf("%d truncations, %d acknowledged batches", truncations, acked)
}

// storm is a seeded run, with the promises made so far.
type storm struct {
	*trio
	waiting map[*PendingAck]recordbatch.Batch
	acked   []recordbatch.Batch
	late    []ISRProposal  // given up by their senders, and still on their way
	latest  cluster.Offset // the highest that a current leader has listed
	doomed  cluster.Offset // the highest deletion asked for
	deleted atomic.Int64   // a confirmed deletion
}

func (s *storm) step(m *member) {
	switch n := s.rng.IntN(100); {
	case n < 20:
		b := s.batch(1 + s.rng.IntN(3))
		if _, ack, err := m.produce(b); ack != nil {
			s.waiting[ack] = b
		} else if err == nil {
			s.acked = append(s.acked, b)
		}
	case n < 65:
		s.exchange(m)
	case n < 80:
		s.tell(m)
	case n < 87:
		s.control()
	case n < 91:
		for range 3 {
			time.Sleep(time.Duration(s.rng.Int64N(int64(testLag / 6))))
			s.checkISR(m)
		}
	case n < 93:
		s.elect(s.anyInSync(), s.state.ISR...)
	case n < 95:
		s.deleteRecords(m)
	case n < 99:
		require.NoError(s.t, m.log.Flush(s.t.Context()))
		m.checkpoint()
		_, _, err := m.TrimLocal(m.ctx, m.LogStartOffset())
		require.NoError(s.t, err)
	case s.rng.IntN(3) == 0:
		s.restart(m, disktest.NewCrash(1), Checkpoints{}, false)
	default:
		s.restart(m, m.crash.Clone(s.rng), m.saved, syncsEveryAppend(&s.settings))
	}
}

func (s *storm) anyInSync() cluster.BrokerID { return s.state.ISR[s.rng.IntN(len(s.state.ISR))] }

// exchange sends a fetch or applies its answer. The power may fail at any disk operation
// of that, just after a checkpoint.
func (s *storm) exchange(m *member) {
	if m.arrive == nil {
		s.ask(m, s.rng.IntN(1500))
		return
	}
	var left atomic.Int64
	var crashed *disktest.Crash
	var saved Checkpoints
	left.Store(s.rng.Int64N(200))
	loss := rand.New(rand.NewPCG(s.rng.Uint64(), 0))
	m.fs.SetInjector(func(disktest.Op) error {
		if left.Add(-1) == 0 {
			saved, crashed = m.checkpoint(), m.crash.Clone(loss)
		}
		return nil
	})
	localStart := m.log.LocalStartOffset()
	if err := m.arrive(); !errors.Is(err, ErrFencedLeaderEpoch) && !errors.Is(err, ErrUnknownLeaderEpoch) &&
		!errors.Is(err, ErrNotLeader) {
		require.NoError(s.t, err)
	}
	synctest.Wait()
	m.fs.SetInjector(func(disktest.Op) error { return nil })
	if crashed != nil {
		// A log that was being emptied, because the leader had deleted all its records, may reopen at a lower end.
		emptied := m.log.LocalStartOffset() > localStart
		s.restart(m, crashed, saved, syncsEveryAppend(&s.settings) && !emptied)
	}
}

// restart gives a member another disk. A member that synced all it confirmed stays in the
// ISR. The last complete copy is never destroyed.
func (s *storm) restart(m *member, crash *disktest.Crash, saved Checkpoints, complete bool) {
	rest := slices.DeleteFunc(slices.Clone(s.state.ISR), func(id cluster.BrokerID) bool {
		return id == m.id && !complete
	})
	if len(rest) == 0 {
		return
	}
	s.open(m, crash, saved)
	if len(rest) < len(s.state.ISR) {
		s.setISR(rest...)
	}
	if s.state.Leader == m.id {
		s.elect(s.anyInSync(), rest...)
	}
}

func (s *storm) control() {
	switch {
	case len(s.late) > 0 && s.rng.IntN(3) == 0:
		_ = s.decide(s.late[0])
		s.late = s.late[1:]
	case len(s.proposals) == 0:
	case s.rng.IntN(3) == 0:
		p := s.takeProposal()
		p.Done(context.DeadlineExceeded)
		s.late = append(s.late, p)
	default:
		p := s.takeProposal()
		p.Done(s.decide(p))
	}
}

func (s *storm) deleteRecords(m *member) {
	p, to := m.Partition, cluster.Offset(s.rng.Int64N(int64(m.HighWatermark())+1))
	if _, leads := p.Leading(); !leads {
		return
	}
	s.doomed = max(s.doomed, to)
	go func() {
		if _, err := p.DeleteRecords(s.t.Context(), to); err == nil {
			s.deleted.Store(max(s.deleted.Load(), int64(to)))
		}
	}()
}

func (s *storm) check() {
	synctest.Wait()
	for ack, b := range s.waiting {
		if answered(ack) {
			delete(s.waiting, ack)
			if ack.Err() == nil {
				s.acked = append(s.acked, b)
			}
		}
	}
	for _, id := range s.state.ISR {
		m := s.members[id]
		at := m.bounds()
		if !slices.IsSorted([]cluster.Offset{
			cluster.Offset(s.deleted.Load()), at.start, at.stable, at.highWatermark, at.end,
		}) || at.start > s.doomed {
			s.t.Fatalf("broker %d has %+v, deleted below %d to %d", id, at, s.deleted.Load(), s.doomed)
		}
		for _, b := range s.acked {
			if epoch, _ := m.EpochAt(b.LastOffset()); b.LastOffset() >= at.start && epoch != b.PartitionLeaderEpoch() {
				s.t.Fatalf("broker %d is in sync without offset %d of epoch %d", id, b.LastOffset(), b.PartitionLeaderEpoch())
			}
		}
	}
	latest := ListOffsetRequest{
		Timestamp:          LatestTimestamp,
		ReadCommitted:      true,
		Replica:            cluster.NoBroker,
		CurrentLeaderEpoch: s.state.LeaderEpoch,
	}
	if found, err := s.members[s.state.Leader].ListOffset(s.t.Context(), latest); err == nil {
		require.GreaterOrEqual(s.t, found.Offset, s.latest, "TX-11")
		s.latest = found.Offset
	}
}

// finish ends the faults and compares the replicas byte by byte (RP-01).
func (s *storm) finish() {
	s.settle()
	s.check()
	want := s.content(s.members[s.state.Leader], s.doomed)
	for _, m := range s.members {
		require.Equal(s.t, want, s.content(m, s.doomed))
		require.Equal(s.t, m.LogEndOffset(), m.HighWatermark())
	}
	for _, b := range s.acked {
		if b.LastOffset() >= s.doomed {
			require.Contains(s.t, string(want), string(b))
		}
	}
}
