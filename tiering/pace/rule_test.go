package pace

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheRate(t *testing.T) {
	now := time.Unix(1e9, 0)
	upload := func(unverified, unsent int64, seconds time.Duration) work {
		return work{[passes]int64{unverified, unsent}, now.Add(seconds * time.Second)}
	}
	for name, c := range map[string]struct {
		writes  float64
		uploads []work
		rate    float64
		late    bool
	}{
		"a quiet broker":         {1e6, []work{upload(1e9, 1e9, 300)}, 16e6, false},
		"a busy broker":          {40e6, []work{upload(1e9, 1e9, 300)}, 60e6, false},
		"both passes need time":  {0, []work{upload(1e9, 1e9, 10)}, 250e6, false},
		"the passes overlap":     {0, []work{upload(0, 1e9, 10), upload(1e9, 1e9, 10)}, 250e6, false},
		"two wait to be sent":    {0, []work{upload(0, 1e9, 10), upload(0, 1e9, 10)}, 250e6, false},
		"the first is due early": {0, []work{upload(0, 1e8, 1), upload(1e9, 1e9, 300)}, 125e6, false},
		"the time is up":         {0, []work{upload(0, 1, 0)}, 16e6, true},
		"only the answer is due": {0, []work{upload(0, 0, -1)}, 16e6, false},
	} {
		rate, late := rateFor(now, c.writes, c.uploads)
		require.Equal(t, c.rate, rate, name)
		require.Equal(t, c.late, late, name)
	}
}

func TestWritesCountUntilTheNextSealIsDue(t *testing.T) {
	now := time.Unix(1e9, 0)
	var w recentWrites
	w.add(now, 100, time.Second)
	w.add(now, 100, 10*time.Second)
	w.add(now, 100, 0)
	require.Equal(t, 110.0, w.rate(now))
	require.Equal(t, 10.0, w.rate(now.Add(time.Second)))
	require.Zero(t, w.rate(now.Add(time.Minute)))
	require.Empty(t, w)
}
