package partition

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/config"
)

const testLag = 10 * time.Second

// trio is three replicas on crashable disks, with a model of the controller. The test
// carries every message, so it can delay, repeat and drop them. It runs in synctest.
type trio struct {
	t         *testing.T
	rng       *rand.Rand
	settings  config.Topic
	members   [3]*member // by broker id
	state     Leadership // the controller's
	proposals []ISRProposal
	counters  ReplicationCounters
	alarms    alarms
	epochs    sync.Mutex // a waiting DeleteRecords reads the members' epochs
}

// alarms is a log handler that counts warnings and errors.
type alarms struct{ atomic.Int64 }

func (*alarms) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (a *alarms) Handle(context.Context, slog.Record) error      { a.Add(1); return nil }
func (a *alarms) WithAttrs([]slog.Attr) slog.Handler             { return a }
func (a *alarms) WithGroup(string) slog.Handler                  { return a }

// member is one broker of a trio.
type member struct {
	*Partition
	id    cluster.BrokerID
	epoch cluster.BrokerEpoch
	crash *disktest.Crash
	fs    *disktest.Fault
	full  bool
	// arrive applies the answer that is on its way, if there is one.
	arrive func() error
	// changed is set by OnChange, and nextCheck by checkISR.
	changed   atomic.Bool
	nextCheck time.Time

	saving sync.Mutex
	saved  Checkpoints // durable
}

func newTrio(t *testing.T, seed uint64, settings config.Topic) *trio {
	all := []cluster.BrokerID{0, 1, 2}
	c := &trio{t: t, rng: rand.New(rand.NewPCG(seed, 0)), settings: settings, state: Leadership{Replicas: all, ISR: all}}
	for _, id := range all {
		c.members[id] = &member{id: id}
		c.open(c.members[id], disktest.NewCrash(seed), Checkpoints{})
		t.Cleanup(func() { _ = c.members[id].Close(false) })
	}
	c.tellAll()
	return c
}

// withTrio runs a test in which broker 0 leads first.
func withTrio(t *testing.T, settings config.Topic, test func(t *testing.T, c *trio, a, b, z *member)) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, 1, settings)
		test(t, c, c.members[0], c.members[1], c.members[2])
	})
}

// open starts a new incarnation of a member.
func (c *trio) open(m *member, crash *disktest.Crash, saved Checkpoints) {
	if m.Partition != nil {
		_ = m.Close(false)
	}
	m.crash, m.fs, m.saved, m.arrive = crash, disktest.NewFault(crash, nil), saved, nil
	c.epochs.Lock()
	m.epoch++
	c.epochs.Unlock()
	log, err := locallog.Open(locallog.Config{FS: m.fs, Dir: dir, Settings: LogSettings(c.settings), LogStart: saved.LogStart, RecoveryPoint: saved.RecoveryPoint, Logger: slog.New(&c.alarms)})
	require.NoError(c.t, err)
	m.Partition = New(Config{
		TopicPartition: testTP, Topic: "t", Self: m.id, Settings: c.settings, Log: log, HighWatermark: saved.HighWatermark,
		Checkpoint: m, Lower: m.lower, ISR: c, Counters: &c.counters, Logger: slog.New(&c.alarms), DiskFull: func() bool { return m.full },
		OnChange: func() { m.changed.Store(true) },
		Broker: func(id cluster.BrokerID) (cluster.BrokerEpoch, bool) {
			c.epochs.Lock()
			defer c.epochs.Unlock()
			return c.members[id].epoch, true
		},
	})
}

// checkISR checks a member's ISR, and requires that only a check that was due makes a proposal.
func (c *trio) checkISR(m *member) {
	isDue := m.changed.Swap(false) || !m.nextCheck.IsZero() && !m.nextCheck.After(time.Now())
	before := len(c.proposals)
	m.nextCheck = m.CheckISR(time.Now(), testLag)
	require.True(c.t, isDue || len(c.proposals) == before, "nothing would have made this check")
}

func (m *member) Persist(_ context.Context, _ cluster.TopicPartition, start cluster.Offset) error {
	m.saving.Lock()
	defer m.saving.Unlock()
	m.saved.LogStart = max(m.saved.LogStart, start)
	return nil
}

func (m *member) lower(to Checkpoints) error {
	defer m.checkpoint() // the worst moment for a periodic one
	m.saving.Lock()
	defer m.saving.Unlock()
	m.saved = Checkpoints{min(m.saved.LogStart, to.LogStart), min(m.saved.RecoveryPoint, to.RecoveryPoint), min(m.saved.HighWatermark, to.HighWatermark)}
	return nil
}

// checkpoint is the periodic save of the recovery point and the high watermark.
func (m *member) checkpoint() Checkpoints {
	m.saving.Lock()
	defer m.saving.Unlock()
	now := m.Checkpoints()
	m.saved.RecoveryPoint, m.saved.HighWatermark = max(m.saved.RecoveryPoint, now.RecoveryPoint), max(m.saved.HighWatermark, now.HighWatermark)
	return m.saved
}

func (c *trio) Propose(p ISRProposal) { c.proposals = append(c.proposals, p) }

func (c *trio) takeProposal() ISRProposal {
	require.NotEmpty(c.t, c.proposals)
	p := c.proposals[0]
	c.proposals = c.proposals[1:]
	return p
}

// decide applies the controller's rules to a proposal.
func (c *trio) decide(p ISRProposal) error {
	if p.LeaderEpoch != c.state.LeaderEpoch || p.PartitionEpoch != c.state.PartitionEpoch {
		return errors.New("stale")
	}
	for i, id := range p.ISR {
		if !slices.Contains(c.state.ISR, id) && p.Epochs[i] != c.members[id].epoch {
			return errors.New("ineligible")
		}
	}
	c.setISR(p.ISR...)
	return nil
}

func (c *trio) setISR(isr ...cluster.BrokerID) {
	if c.state.Bucket && !slices.Equal(isr, c.state.ISR) {
		c.state.LeaderEpoch++
		c.state.SameLeaderEpochs++
	}
	c.state.ISR = isr
	c.state.PartitionEpoch++
}

func (c *trio) elect(leader cluster.BrokerID, isr ...cluster.BrokerID) {
	c.state.SameLeaderEpochs++
	if !c.state.Bucket || leader != c.state.Leader {
		c.state.SameLeaderEpochs = 0
	}
	c.state.Leader = leader
	c.state.LeaderEpoch, c.state.ISR = c.state.LeaderEpoch+1, isr
	c.setISR(isr...)
}

func (c *trio) tell(m *member) { require.NoError(c.t, become(c.t.Context(), m.Partition, c.state)) }

func (c *trio) tellAll() {
	for _, m := range c.members {
		c.tell(m)
	}
}

// ask sends a member's next fetch and leaves the answer in arrive.
func (c *trio) ask(m *member, maxBytes int) {
	m.arrive = nil
	require.NoError(c.t, m.AwaitSynced(c.t.Context()))
	m.flushers.Wait() // for the log start offset
	at, ok := m.FetchPosition()
	if !ok {
		return
	}
	require.False(c.t, at.Unsynced)
	r, err := c.members[at.Leader].Read(ReadRequest{
		Offset: at.Offset, MaxBytes: maxBytes, MinOneBatch: true, CurrentLeaderEpoch: at.LeaderEpoch, LastFetchedEpoch: at.LastEpoch,
		Replica: m.id, ReplicaEpoch: m.epoch, ReplicaLogStart: at.LogStartOffset,
	})
	records := bytesOf(c.t, &r)
	m.arrive = func() error {
		m.arrive = nil
		switch {
		case errors.Is(err, ErrOffsetOutOfRange):
			return m.RestartAtLogStart(at.LeaderEpoch, r.LogStartOffset)
		case err != nil:
			return err
		case r.Diverging != nil:
			return m.TruncateToLeader(at.LeaderEpoch, *r.Diverging)
		}
		return m.AppendFetched(Fetched{at.LeaderEpoch, at.Offset, records, r.HighWatermark, r.LogStartOffset, r.TombstonesBelow, r.Boundaries, nil})
	}
}

// fetch makes round trips.
func (c *trio) fetch(rounds int, members ...*member) {
	for range rounds {
		for _, m := range members {
			c.ask(m, 1<<20)
			if m.arrive != nil {
				require.NoError(c.t, m.arrive())
			}
		}
	}
}

// settle delivers everything until the replicas are in sync.
func (c *trio) settle() {
	for range 20 {
		c.tellAll()
		c.fetch(1, c.members[:]...)
		time.Sleep(isrProposalBackoff)
		c.members[c.state.Leader].CheckISR(time.Now(), testLag)
		for len(c.proposals) > 0 {
			p := c.takeProposal()
			p.Done(c.decide(p))
		}
	}
	require.Len(c.t, c.state.ISR, 3)
}

// batch makes a batch of a fixed size for its count, with content of its own.
func (c *trio) batch(count int, options ...func(*recordbatch.Options)) recordbatch.Batch {
	return (&fixture{now: time.Now().Add(-time.Duration(c.rng.IntN(1e8)) * time.Millisecond)}).batch(count, options...)
}

// batchAt makes a batch of one record as a leader has stored it.
func (c *trio) batchAt(offset cluster.Offset, epoch cluster.LeaderEpoch) []byte {
	b := c.batch(1)
	b.SetBaseOffset(offset)
	b.SetPartitionLeaderEpoch(epoch)
	return b
}

func (m *member) produce(b []byte) (AppendResult, *PendingAck, error) {
	return m.Append(AppendRequest{Records: b, CurrentLeaderEpoch: cluster.NoLeaderEpoch, RequiredAcks: -1})
}

func (c *trio) write(m *member, count int) *PendingAck {
	_, ack, err := m.produce(c.batch(count))
	require.NoError(c.t, err)
	return ack
}

// content returns a member's batches from an offset on.
func (c *trio) content(m *member, from cluster.Offset) (data []byte) {
	for from < m.LogEndOffset() {
		s, err := m.log.Read(from, m.LogEndOffset(), 1<<20, true)
		require.NoError(c.t, err)
		require.Positive(c.t, s.Bytes)
		data, from = append(data, bytesOf(c.t, &ReadResult{Regions: s.Regions})...), s.NextOffset
	}
	return data
}

func answered(ack *PendingAck) bool {
	select {
	case <-ack.Done():
		return true
	default:
		return false
	}
}

// wait moves the fake clock.
func (*trio) wait(d time.Duration) { time.Sleep(d) }
