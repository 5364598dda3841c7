package txn

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestFates(t *testing.T) {
	here, elsewhere := Partition{"t", 0}, Partition{"t", 1}
	env := TransitionEnv{Now: time.UnixMilli(1000), Version: Version2, FreshID: 8}
	late := env
	late.Now = env.Now.Add(time.Hour)
	add := func(m Metadata, p Partition) Metadata { return m.Add(env, m.Producer, 0, []Partition{p}).Next }
	decide := func(m Metadata, version int16, commit bool) Metadata {
		return m.End(env, m.Producer, version, commit).Next
	}
	end := func(m Metadata, version int16, commit bool) Metadata {
		return decide(m, version, commit).Complete(env).Next
	}
	restart := func(m Metadata) Metadata { return m.Init(env, m.Producer, 5000).Next }
	for _, epoch := range []cluster.ProducerEpoch{3, LastClientEpoch} {
		open := UnknownMetadata()
		open.Producer, open.TimeoutMs = Producer{7, epoch}, 5000
		open = add(open, here)
		next := add(end(open, 2, false), here)
		nextOfVersion1 := add(restart(end(open, 0, false)), here)
		for want, states := range map[Fate][]Metadata{
			FateOpen:      {open, decide(open, 0, true), decide(open, 2, true), decide(open, 2, false), open.Fence(env).Next},
			FateCommitted: {end(open, 2, true)},
			FateAborted:   {end(open, 2, false)},
			FateUnknown: {
				end(open, 0, true), add(end(open, 0, true), elsewhere), restart(end(open, 2, true)),
				next, decide(next, 2, true), end(next, 2, true), end(next, 0, true),
				decide(nextOfVersion1, 0, true), end(nextOfVersion1, 0, true), open.Fence(late).Next.Complete(late).Next,
			},
		} {
			for _, m := range states {
				require.Equal(t, want, m.FateOf(Unmarked{open.Producer, here}), "%+v", m)
			}
		}
	}
}

func TestALaterAbortProvesNothingAboutAnEarlierTransaction(t *testing.T) {
	m := atEpochFour(CompleteAbort)
	m.Version = Version2
	require.Equal(t, FateAborted, m.FateOf(Unmarked{previous, orders}))
	require.Equal(t, FateUnknown, m.FateOf(Unmarked{Producer{7, 2}, orders}))
	m.State = Empty
	require.Equal(t, FateUnknown, m.FateOf(Unmarked{previous, orders}), "Init has raised the epoch")
}
