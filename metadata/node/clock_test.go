package node_test

import (
	"maps"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/clocks"
	"strandline/metadata/node"
	"strandline/metadata/request"
)

const year = 365 * 24 * time.Hour

// steppable gives machines a wall clock that is ahead by the returned number of nanoseconds.
func steppable(machines ...*machine) *atomic.Int64 {
	ahead := new(atomic.Int64)
	for _, m := range machines {
		m.change = func(cfg *node.Config) {
			cfg.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())).Round(0) }
		}
	}
	return ahead
}

// requireAhead checks how far a time is from the bubble's.
func requireAhead(t *testing.T, want time.Duration, got time.Time) {
	t.Helper()
	require.WithinDuration(t, time.Now().Add(want), got, time.Second)
}

func TestTheStampOfADeletion(t *testing.T) {
	for name, c := range map[string]struct{ controller, others time.Duration }{
		"the controller is ahead":          {year, 0},
		"the controller is behind":         {-year, 0},
		"all machines were suspended":      {year, year},
		"all clocks are set back together": {-year, -year},
	} {
		t.Run(name, func(t *testing.T) {
			onFarm(t, func(t *testing.T, f *farm, controller, b, other *machine) {
				own, others := steppable(controller), steppable(b, other)
				f.up(controller.set("remote.recovery.window.ms=60000"), b, other)
				register(t, controller.Node)
				topic := create(t, controller.Node, "t")
				time.Sleep(2500 * time.Millisecond)
				own.Store(int64(c.controller))
				others.Store(int64(c.others))

				require.NoError(t, other.ask(request.DeleteTopics{Topics: []request.TopicRef{{Name: "t"}}}))
				deleted := maps.Collect(other.Image().DeletedTopics())[topic.ID]
				requireAhead(t, c.others, time.UnixMilli(deleted.DeletedMs))
				for _, m := range f.machines {
					requireAhead(t, c.others, m.Clock().Stamp())
				}
				requireAhead(t, min(c.controller, c.others), controller.Clock().Now())
				require.Equal(t, c.controller-c.others, controller.ClockSkew().Ahead.Round(time.Second))
			})
		})
	}
}

func TestStartReturnsWithAMedian(t *testing.T) {
	for wrong := range 3 {
		onFarm(t, func(t *testing.T, f *farm, _, _, _ *machine) {
			m := f.machines[wrong]
			ahead := steppable(m)
			f.up(f.machines...)
			for _, m := range f.machines {
				m.stop()
			}
			ahead.Store(int64(year))
			f.up(m, f.machines[(wrong+1)%3])
			requireAhead(t, 0, m.Clock().Now())
			f.up(f.machines...)
			time.Sleep(3 * time.Second)
			requireAhead(t, 0, m.Clock().Stamp())
			skew := m.ClockSkew()
			skew.Ahead = skew.Ahead.Round(time.Second)
			require.Equal(t, clocks.Skew{Ahead: year, FromMedian: true}, skew)
		})
	}
}

func TestStartDoesNotWaitForStoppedNodes(t *testing.T) {
	onFarm(t, func(_ *testing.T, f *farm, a, b, _ *machine) {
		f.up(f.machines...)
		f.up(f.add(4), f.add(5))
		for _, m := range f.machines {
			m.stop()
		}
		f.up(a, b)
	})
}

func TestStampsWaitOnceForAControllerThatIsGone(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		ahead := steppable(c)
		f.up(a, b, c)
		time.Sleep(3 * time.Second)
		a.crash()
		b.crash()
		synctest.Wait()
		ahead.Store(int64(year))
		began := time.Now()
		for range 3 {
			requireAhead(t, year, c.Clock().Stamp())
			requireAhead(t, 0, c.Clock().Now())
		}
		require.Equal(t, 3*time.Second, time.Since(began))
	})
}
