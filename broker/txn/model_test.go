package txn

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

// instance is a client. It repeats a request until it gets the answer.
type instance struct {
	producer Producer
	writes   []*write // of its current transaction
	pending  func() (answered bool)
}

// write is a record in a partition.
type write struct {
	producer  Producer
	partition Partition
	marked    bool
	committed bool
	told      *bool // the outcome that its client heard
	siblings  []*write
}

// model runs competing instances of one id, with lost answers, timeouts and
// changes of the protocol. It judges the coordinator by the records' outcomes.
type model struct {
	t        *testing.T
	rng      *rand.Rand
	m        Metadata
	nextID   cluster.ProducerID
	newest   *instance
	timedOut bool // since the newest instance last got an epoch
	writes   []*write
	seen     map[string]int
}

// apply runs a transition for a client, or with nil for the coordinator.
func (mo *model) apply(by *instance, f func(Metadata, TransitionEnv) Result) Result {
	env := TransitionEnv{
		Now:     time.UnixMilli(mo.rng.Int64N(1e12)),
		Version: int16(mo.rng.IntN(3)),
		FreshID: cluster.NoProducerID,
	}
	step := f(mo.m, env)
	if errors.Is(step.Err, ErrNeedProducerID) {
		mo.nextID++
		env.FreshID = mo.nextID
		step = f(mo.m, env)
		mo.seen["rotation"]++
	}
	mo.seen[fmt.Sprint(step.Err)]++
	refused := step.Err != nil && !errors.Is(step.Err, ErrConcurrent)
	if by != nil && by == mo.newest && !mo.timedOut {
		require.False(mo.t, refused, "the newest instance got %v", step.Err)
	}
	if !step.Changed {
		return step
	}
	if by != nil && by.producer == NoProducer {
		mo.newest, mo.timedOut = by, false
	}
	require.True(mo.t, by == nil || by == mo.newest, "T3")
	require.False(mo.t, refused)
	if mo.m.State.Completing() {
		require.Equal(mo.t, mo.m.State+2, step.Next.State, "T1")
	}
	was, now := mo.m.Producer, step.Next.Producer
	require.True(mo.t, now.ID > was.ID || (now.ID == was.ID && now.Epoch >= was.Epoch), "T2")
	stored, err := ParseValue(step.Next.Value())
	require.NoError(mo.t, err)
	require.Equal(mo.t, step.Next, stored, "T4")
	if mo.m.State == Ongoing && stored.State != Ongoing {
		require.LessOrEqual(mo.t, len(stored.Value()), len(mo.m.Value())+RecordGrowthBytesMax)
	}
	mo.m = stored
	return step
}

func (mo *model) send(c *instance, f func(Metadata, TransitionEnv) Result, succeeded func()) {
	c.pending = func() bool {
		step := mo.apply(c, f)
		if errors.Is(step.Err, ErrConcurrent) || mo.rng.IntN(4) == 0 {
			return false
		}
		if step.Err == nil {
			c.producer = step.Next.ClientProducer()
			require.LessOrEqual(mo.t, c.producer.Epoch, LastClientEpoch, "T2")
			succeeded()
		}
		return true
	}
}

func (mo *model) act(c *instance) {
	version := int16(2 * mo.rng.IntN(2))
	switch n := mo.rng.IntN(10); {
	case c.pending != nil:
	case c.producer == NoProducer || n == 0:
		mo.send(c, func(m Metadata, env TransitionEnv) Result { return m.Init(env, c.producer, 1000) }, func() {
			c.end(false)
			mo.timedOut = false
		})
	case n < 5 && len(c.writes) > 0, n == 5 && version == Version2:
		commit := n < 4
		mo.send(c, func(m Metadata, env TransitionEnv) Result { return m.End(env, c.producer, version, commit) },
			func() { c.end(commit) })
	default:
		p := Partition{fmt.Sprint("t", mo.rng.IntN(2)), mo.rng.Int32N(3)}
		mo.send(c, func(m Metadata, env TransitionEnv) Result {
			return m.Add(env, c.producer, version, []Partition{p})
		}, func() {
			require.NoError(mo.t, mo.m.Verify(c.producer).Err)
			r := &write{producer: c.producer, partition: p, siblings: c.writes}
			c.writes, mo.writes = append(c.writes, r), append(mo.writes, r)
		})
	}
	if c.pending() {
		c.pending = nil
	}
}

func (i *instance) end(commit bool) {
	for _, r := range i.writes {
		r.told = &commit
	}
	i.writes = nil
}

func (mo *model) writeMarkers() {
	for _, r := range mo.writes {
		if mo.m.State.Completing() && !r.marked && mo.m.Has(r.partition) && r.producer.ID == mo.m.Producer.ID &&
			r.producer.Epoch <= mo.m.Producer.Epoch {
			r.marked, r.committed = true, mo.m.State == PrepareCommit
		}
	}
	mo.apply(nil, Metadata.Complete)
}

func (mo *model) run() {
	clients := []*instance{{producer: NoProducer}, {producer: NoProducer}}
	for range 200 {
		switch n := mo.rng.IntN(40); {
		case n == 0:
			clients = []*instance{{producer: NoProducer}, clients[0]}
		case n == 1:
			mo.timedOut = mo.apply(nil, Metadata.Fence).Changed || mo.timedOut
		case n < 14:
			mo.writeMarkers()
		default:
			mo.act(clients[mo.rng.IntN(2)])
		}
	}
	mo.apply(nil, Metadata.Fence)
	mo.writeMarkers()
	for _, r := range mo.writes {
		require.True(mo.t, r.marked, "a record has no marker")
		require.True(mo.t, r.told == nil || *r.told == r.committed, "the client heard another outcome")
		for _, sibling := range r.siblings {
			require.Equal(mo.t, r.committed, sibling.committed, "a transaction is partly committed")
		}
		mo.seen[fmt.Sprint("committed ", r.committed)]++
	}
}

func TestTransactionsAreAtomicInSeededHistories(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(400) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &model{t: t, rng: rand.New(rand.NewPCG(seed, 1)), m: UnknownMetadata(), seen: seen}
			if seed%4 != 0 {
				w.m.Producer = Producer{Epoch: LastClientEpoch - cluster.ProducerEpoch(w.rng.IntN(12))}
			}
			w.run()
		})
	}
	for _, event := range []any{
		"rotation", "committed true", "committed false", ErrConcurrent, ErrProducerFenced, ErrInvalidProducerIDMapping,
	} {
		require.Greater(t, seen[fmt.Sprint(event)], 100, event)
	}
}

func TestAProducerRecoversFromATimeoutInItsLastEpoch(t *testing.T) {
	env, p, m := TransitionEnv{Version: Version2, FreshID: 8}, Producer{7, LastClientEpoch}, UnknownMetadata()
	m.Producer = p
	m = m.Add(env, p, Version2, []Partition{{"t", 0}}).Next.Fence(env).Next.Complete(env).Next
	require.ErrorIs(t, m.Add(env, m.Producer, Version2, nil).Err, ErrProducerFenced, "no client has the marker's epoch")
	for _, request := range []func(Metadata, TransitionEnv) Result{
		func(m Metadata, env TransitionEnv) Result { return m.Init(env, p, 1) },
		func(m Metadata, env TransitionEnv) Result { return m.End(env, p, Version2, false) },
	} {
		retried := request(request(m, env).Next, TransitionEnv{FreshID: 9})
		require.NoError(t, retried.Err)
		require.Equal(t, Producer{8, 0}, retried.Next.ClientProducer())
	}
}

func TestRequestsAfterATimeoutAreFenced(t *testing.T) {
	for _, version := range []int16{0, Version2} {
		for _, epoch := range []cluster.ProducerEpoch{3, LastClientEpoch} {
			t.Run(fmt.Sprint("version ", version, " epoch ", epoch), func(t *testing.T) {
				env, p, m := TransitionEnv{Version: version, FreshID: 8}, Producer{7, epoch}, UnknownMetadata()
				m.Producer = p
				m = m.Add(env, p, version, []Partition{{"t", 0}}).Next.Fence(env).Next.Complete(env).Next
				fenced := Result{Next: m, Err: ErrProducerFenced}
				require.Equal(t, fenced, m.End(env, p, 0, true))
				require.Equal(t, fenced, m.End(env, p, Version2, true))
				require.Equal(t, fenced, m.Add(env, p, version, []Partition{{"t", 1}}))
				require.Equal(t, fenced, m.Verify(p))
				abort := m.End(env, p, version, false)
				if version < Version2 {
					require.Equal(t, fenced, abort)
					return
				}
				require.NoError(t, abort.Err)
				m = abort.Next
				require.ErrorIs(t, m.End(env, p, version, true).Err, ErrProducerFenced, "a delayed commit")
				require.ErrorIs(t, m.End(env, m.ClientProducer(), version, true).Err, ErrInvalidState,
					"no transaction has begun")
			})
		}
	}
}
