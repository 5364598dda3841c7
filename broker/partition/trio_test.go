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
func (tr *trio) open(m *member, crash *disktest.Crash, saved Checkpoints) {
	if m.Partition != nil {
		_ = m.Close(false)
	}
	m.crash, m.fs, m.saved, m.arrive = crash, disktest.NewFault(crash, nil), saved, nil
	tr.epochs.Lock()
	m.epoch++
	tr.epochs.Unlock()
	log, err := locallog.Open(locallog.Config{
		FS:            m.fs,
		Dir:           dir,
		Settings:      LogSettings(tr.settings),
		LogStart:      saved.LogStart,
		RecoveryPoint: saved.RecoveryPoint,
		Logger:        slog.New(&tr.alarms),
	})
	require.NoError(tr.t, err)
	m.Partition = New(Config{
		TopicPartition: testTP,
		Topic:          "t",
		Self:           m.id,
		Settings:       tr.settings,
		Log:            log,
		HighWatermark:  saved.HighWatermark,
		Checkpoint:     m,
		Lower:          m.lower,
		ISR:            tr,
		Counters:       &tr.counters,
		Logger:         slog.New(&tr.alarms),
		DiskFull:       func() bool { return m.full },
		OnChange:       func() { m.changed.Store(true) },
		Broker: func(id cluster.BrokerID) (cluster.BrokerEpoch, bool) {
			tr.epochs.Lock()
			defer tr.epochs.Unlock()
			return tr.members[id].epoch, true
		},
	})
}

// checkISR checks a member's ISR, and requires that only a check that was due makes a proposal.
func (tr *trio) checkISR(m *member) {
	isDue := m.changed.Swap(false) || (!m.nextCheck.IsZero() && !m.nextCheck.After(time.Now()))
	before := len(tr.proposals)
	m.nextCheck = m.CheckISR(time.Now(), testLag)
	require.True(tr.t, isDue || len(tr.proposals) == before, "nothing would have made this check")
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
	m.saved = Checkpoints{
		min(m.saved.LogStart, to.LogStart), min(m.saved.RecoveryPoint, to.RecoveryPoint),
		min(m.saved.HighWatermark, to.HighWatermark),
	}
	return nil
}

// checkpoint is the periodic save of the recovery point and the high watermark.
func (m *member) checkpoint() Checkpoints {
	m.saving.Lock()
	defer m.saving.Unlock()
	now := m.Checkpoints()
	m.saved.RecoveryPoint, m.saved.HighWatermark = max(m.saved.RecoveryPoint, now.RecoveryPoint),
		max(m.saved.HighWatermark, now.HighWatermark)
	return m.saved
}

func (tr *trio) Propose(p ISRProposal) { tr.proposals = append(tr.proposals, p) }

func (tr *trio) takeProposal() ISRProposal {
	require.NotEmpty(tr.t, tr.proposals)
	p := tr.proposals[0]
	tr.proposals = tr.proposals[1:]
	return p
}

// decide applies the controller's rules to a proposal.
func (tr *trio) decide(p ISRProposal) error {
	if p.LeaderEpoch != tr.state.LeaderEpoch || p.PartitionEpoch != tr.state.PartitionEpoch {
		return errors.New("stale")
	}
	for i, id := range p.ISR {
		if !slices.Contains(tr.state.ISR, id) && p.Epochs[i] != tr.members[id].epoch {
			return errors.New("ineligible")
		}
	}
	tr.setISR(p.ISR...)
	return nil
}

func (tr *trio) setISR(isr ...cluster.BrokerID) {
	if tr.state.Bucket && !slices.Equal(isr, tr.state.ISR) {
		tr.state.LeaderEpoch++
		tr.state.SameLeaderEpochs++
	}
	tr.state.ISR = isr
	tr.state.PartitionEpoch++
}

func (tr *trio) elect(leader cluster.BrokerID, isr ...cluster.BrokerID) {
	tr.state.SameLeaderEpochs++
	if !tr.state.Bucket || leader != tr.state.Leader {
		tr.state.SameLeaderEpochs = 0
	}
	tr.state.Leader = leader
	tr.state.LeaderEpoch, tr.state.ISR = tr.state.LeaderEpoch+1, isr
	tr.setISR(isr...)
}

func (tr *trio) tell(m *member) { require.NoError(tr.t, become(tr.t.Context(), m.Partition, tr.state)) }

func (tr *trio) tellAll() {
	for _, m := range tr.members {
		tr.tell(m)
	}
}

// ask sends a member's next fetch and leaves the answer in arrive.
func (tr *trio) ask(m *member, maxBytes int) {
	m.arrive = nil
	require.NoError(tr.t, m.AwaitSynced(tr.t.Context()))
	m.flushers.Wait() // for the log start offset
	at, ok := m.FetchPosition()
	if !ok {
		return
	}
	require.False(tr.t, at.Unsynced)
	r, err := tr.members[at.Leader].Read(ReadRequest{
		Offset:             at.Offset,
		MaxBytes:           maxBytes,
		MinOneBatch:        true,
		CurrentLeaderEpoch: at.LeaderEpoch,
		LastFetchedEpoch:   at.LastEpoch,
		Replica:            m.id,
		ReplicaEpoch:       m.epoch,
		ReplicaLogStart:    at.LogStartOffset,
		SameLeaderEpochs:   at.SameLeaderEpochs,
		MissingBasis:       at.MissingBasis,
	})
	records := bytesOf(tr.t, &r)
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
		return m.AppendFetched(Fetched{
			at.LeaderEpoch, at.Offset, records, r.HighWatermark, r.LogStartOffset, r.TombstonesBelow, r.Boundaries, nil,
			r.Basis,
		})
	}
}

// fetch makes round trips.
func (tr *trio) fetch(rounds int, members ...*member) {
	for range rounds {
		for _, m := range members {
			tr.ask(m, 1<<20)
			if m.arrive != nil {
				require.NoError(tr.t, m.arrive())
			}
		}
	}
}

// settle delivers everything until the replicas are in sync.
func (tr *trio) settle() {
	for range 20 {
		tr.tellAll()
		tr.fetch(1, tr.members[:]...)
		time.Sleep(isrProposalBackoff)
		tr.members[tr.state.Leader].CheckISR(time.Now(), testLag)
		for len(tr.proposals) > 0 {
			p := tr.takeProposal()
			p.Done(tr.decide(p))
		}
	}
	require.Len(tr.t, tr.state.ISR, 3)
}

// batch makes a batch of a fixed size for its count, with content of its own.
func (tr *trio) batch(count int, options ...func(*recordbatch.Options)) recordbatch.Batch {
	return (&fixture{now: time.Now().Add(-time.Duration(tr.rng.IntN(1e8)) * time.Millisecond)}).batch(count, options...)
}

// batchAt makes a batch of one record as a leader has stored it.
func (tr *trio) batchAt(offset cluster.Offset, epoch cluster.LeaderEpoch) []byte {
	b := tr.batch(1)
	b.SetBaseOffset(offset)
	b.SetPartitionLeaderEpoch(epoch)
	return b
}

func (m *member) produce(b []byte) (AppendResult, *PendingAck, error) {
	return m.Append(AppendRequest{Records: b, CurrentLeaderEpoch: cluster.NoLeaderEpoch, RequiredAcks: -1})
}

func (tr *trio) write(m *member, count int) *PendingAck {
	_, ack, err := m.produce(tr.batch(count))
	require.NoError(tr.t, err)
	return ack
}

// content returns a member's batches from an offset on.
func (tr *trio) content(m *member, from cluster.Offset) (data []byte) {
	for from < m.LogEndOffset() {
		s, err := m.log.Read(from, m.LogEndOffset(), 1<<20, true)
		require.NoError(tr.t, err)
		require.Positive(tr.t, s.Bytes)
		data, from = append(data, bytesOf(tr.t, &ReadResult{Regions: s.Regions})...), s.NextOffset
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
