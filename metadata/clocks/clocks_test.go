package clocks

import (
	"encoding/json"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

const (
	day      = 24 * time.Hour
	interval = 2 * time.Second
)

// world is a cluster whose node 0 is the controller. All its processes have the same uptime.
type world struct {
	uptime time.Duration
	ahead  []time.Duration
	views  []View
	tally  Tally
}

func newWorld(ahead ...time.Duration) *world {
	w := &world{uptime: time.Second, ahead: ahead}
	for range ahead {
		w.views = append(w.views, View{Awaited: true})
	}
	return w
}

// settled returns nodes with right clocks that have all had a median.
func settled(nodes int) *world {
	w := newWorld(make([]time.Duration, nodes)...)
	w.rounds(2)
	return w
}

func (w *world) trueTime() time.Time { return time.Unix(1_800_000_000, 0).Add(w.uptime) }

func (w *world) now(node int) Instant { return Instant{w.trueTime().Add(w.ahead[node]), w.uptime} }

func (w *world) exchange(nodes ...int) {
	for _, node := range nodes {
		reports := map[cluster.BrokerID]Instant{0: w.now(0), cluster.BrokerID(node): w.now(node)}
		median := w.tally.Report(w.uptime, len(w.ahead), reports, w.views[0])
		w.views[0] = w.views[0].After(w.now(0), w.now(0).Wall, median)
		w.views[node] = w.views[node].After(w.now(node), w.now(0).Wall, median)
	}
}

// rounds lets the given nodes report so many times, or all nodes if none is given.
func (w *world) rounds(count int, nodes ...int) {
	if nodes == nil {
		for node := range w.ahead {
			nodes = append(nodes, node)
		}
	}
	for range count {
		w.uptime += interval
		w.exchange(nodes...)
	}
}

// reading has a node's times as distances from the true time.
type reading struct {
	expiry, stamp time.Duration
	inDoubt       bool
}

func (w *world) read(node int) reading {
	v, now := w.views[node], w.now(node)
	return reading{v.Expiry(now).Sub(w.trueTime()), v.Stamp(now).Sub(w.trueTime()), v.InDoubt(now)}
}

func TestOneWrongClockIsOutvoted(t *testing.T) {
	for nodes := 3; nodes <= 6; nodes++ {
		for _, wrong := range []int{0, nodes - 1} {
			for _, by := range []time.Duration{365 * day, Tolerance + time.Second, -Tolerance - time.Second, -day} {
				w := settled(nodes)
				w.ahead[wrong] = by
				require.Equal(t, reading{min(by, 0), max(by, 0), true}, w.read(wrong))
				w.rounds(2)
				require.Equal(t, reading{expiry: min(by, 0)}, w.read(wrong))
				require.Equal(t, Skew{Ahead: by, FromMedian: true}, w.views[wrong].Skew)
				require.Zero(t, w.read(1))
				require.Equal(t, Skew{FromMedian: true}, w.views[1].Skew)
				w.ahead[wrong] = 0
				require.Zero(t, w.read(wrong), "a corrected clock needs no exchange")
			}
		}
	}
}

func TestCloseClocksAndSmallClustersReadTheirOwn(t *testing.T) {
	for _, ahead := range [][]time.Duration{{0, Tolerance, 0}, {Tolerance, 0, time.Minute, Tolerance}, {day}, {0, day}} {
		w := newWorld(ahead...)
		w.rounds(2)
		for node, by := range ahead {
			require.Equal(t, reading{expiry: by, stamp: by}, w.read(node), "%v", ahead)
		}
	}
}

func TestAControllerWithoutAMedianEndsItsUse(t *testing.T) {
	w := settled(3)
	w.ahead[1] = day
	w.views[1] = w.views[1].After(w.now(1), w.now(0).Wall, nil)
	require.Equal(t, reading{expiry: day, stamp: day}, w.read(1))
	require.Equal(t, Skew{Ahead: day}, w.views[1].Skew)
}

// To a process, a suspension looks like a jump forward.
func TestAllClocksJumpTogether(t *testing.T) {
	for _, by := range []time.Duration{8 * day, -8 * day} {
		w := settled(5)
		for node := range w.ahead {
			w.ahead[node] = by
		}
		w.exchange(0, 1)
		for node := range w.ahead {
			require.Equal(t, reading{min(by, 0), max(by, 0), true}, w.read(node), "earlier reports must not count")
		}
		w.exchange(2)
		require.Equal(t, reading{expiry: by, stamp: by}, w.read(0))
		w.rounds(1)
		for node := range w.ahead {
			require.Equal(t, reading{expiry: by, stamp: by}, w.read(node))
			require.Equal(t, Skew{FromMedian: true}, w.views[node].Skew)
		}
	}
}

func TestANewControllerKeepsItsMedianUntilMostHaveReported(t *testing.T) {
	w := settled(5)
	w.ahead[0], w.ahead[1] = day, day
	w.rounds(2)
	w.tally = Tally{}
	w.exchange(0, 1)
	require.Zero(t, w.read(0))
	require.Zero(t, w.read(1))
}

func TestTheLastMedianBreaksATie(t *testing.T) {
	for _, by := range []time.Duration{day, -day} {
		w := settled(3)
		w.ahead[0] = by
		w.rounds(20, 0, 1)
		require.Equal(t, reading{expiry: min(by, 0)}, w.read(0))
		require.Zero(t, w.read(1))
	}
}

func TestAnEvenSplitExpiresByTheEarlierClockAndStampsByTheLater(t *testing.T) {
	w := newWorld(day, 0, 0)
	w.exchange(0)
	require.True(t, w.read(0).inDoubt)
	w.rounds(20, 0, 1)
	require.Equal(t, reading{stamp: day}, w.read(0))
	require.Equal(t, reading{stamp: day}, w.read(1))
	require.Equal(t, Skew{Ahead: day}, w.views[0].Skew)
	require.Equal(t, Skew{Ahead: -day}, w.views[1].Skew)
	w.exchange(2)
	require.Zero(t, w.read(0))
}

func TestTheLastNodeDoesNotOverruleTheMedian(t *testing.T) {
	w := settled(3)
	w.ahead[0] = day
	w.rounds(20, 0)
	require.Equal(t, reading{stamp: day}, w.read(0))
}

func TestASoleVoterThatStartsAloneExpiresNothing(t *testing.T) {
	for _, by := range []time.Duration{365 * day, 0, -30 * day} {
		w := newWorld(by, 0, 0)
		w.rounds(20, 0)
		require.Less(t, w.read(0).expiry, -50*365*day)
		require.False(t, w.read(0).inDoubt, "it starts, and serves requests")
		require.Equal(t, Skew{Unconfirmed: true}, w.views[0].Skew)
		w.rounds(2, 0, 1)
		require.Equal(t, reading{expiry: min(by, 0), stamp: max(by, 0)}, w.read(1), "its clock wins no tie")
		w.rounds(2)
		require.Zero(t, w.read(1))
	}
}

func TestOnlyAnOutvotedClockIsBehind(t *testing.T) {
	w := settled(3)
	for ahead, behind := range map[time.Duration]time.Duration{-day: day, -Tolerance: 0, day: 0} {
		w.ahead[1] = ahead
		require.Equal(t, behind, w.views[1].Behind(w.now(1)))
	}
	split := newWorld(day, 0, 0)
	split.rounds(2, 0, 1)
	require.Zero(t, split.views[1].Behind(split.now(1)))
	require.Zero(t, View{}.Behind(split.now(1)))
}

func TestTheWaitForMostNodesEnds(t *testing.T) {
	w := newWorld(make([]time.Duration, 7)...)
	for range majorityWaitMax / interval {
		w.ahead[2] += day // its jumps must not begin the wait anew
		w.rounds(1, 2, 0, 1)
		require.True(t, w.read(1).inDoubt)
	}
	w.rounds(1, 0, 1)
	require.Zero(t, w.read(1))
}

func TestNoOrderOfEventsLetsOneClockExpireEarly(t *testing.T) {
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 0))
		nodes := 3 + rng.IntN(4)
		w, wrong := settled(nodes), rng.IntN(nodes)
		for range 300 {
			switch rng.IntN(10) {
			case 0:
				w.ahead[wrong] = time.Duration(rng.IntN(5)-2) * day
			case 1:
				w.uptime += time.Duration(rng.Int64N(int64(2 * reportTTL)))
			case 2:
				w.tally = Tally{}
			default:
				w.exchange(rng.IntN(nodes))
			}
			for node := range nodes {
				require.LessOrEqual(t, w.read(node).expiry, time.Duration(0), "seed %d", seed)
				require.GreaterOrEqual(t, w.read(node).stamp, time.Duration(0), "seed %d", seed)
			}
		}
	}
}

func TestMedianOnTheWire(t *testing.T) {
	noon := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	for want, m := range map[string]Median{
		`{"pending":true}`: {Pending: true},
		`{"earliest":"2027-01-01T12:00:00Z","latest":"2027-01-01T12:00:00Z"}`: {Earliest: noon, Latest: noon},
	} {
		got, err := json.Marshal(m)
		require.NoError(t, err)
		require.JSONEq(t, want, string(got))
	}
}
