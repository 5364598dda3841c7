package cost

import (
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// TestAllocations bounds what a request allocates in the server's process, from
// its socket to the file and back.
func TestAllocations(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a server")
	}
	b := newBench(t)
	for _, l := range loads {
		t.Run(l.name, func(t *testing.T) {
			b := b.with(t)
			// A round in which the server did something besides shows too many.
			const rounds = 4
			least := allocated{count: math.Inf(1)}
			for range rounds {
				each := b.measure(l)
				t.Logf("%.2f allocations, %.0f bytes a request", each.count, each.bytes)
				if each.count < least.count {
					least = each
				}
				if least.count <= l.allocations {
					return
				}
			}
			require.LessOrEqual(t, least.count, l.allocations)
		})
	}
}

// measure tells what a request allocates.
func (b *bench) measure(l load) allocated {
	const warm = 200 // pools and buffers have what they need
	requests := l.prepare(b, warm+l.many)
	b.run(l, requests[:warm])
	before := b.allocated()
	began := time.Now()
	b.run(l, requests[warm:])
	took := time.Since(began)
	after := b.allocated()
	// The server's timers allocate too, so a slow machine would show more. So does the reading of the counters.
	kit.Pause(took)
	idle := b.allocated().sub(after)
	spent := after.sub(before).sub(idle)
	return allocated{spent.count / float64(l.many), spent.bytes / float64(l.many)}
}

type allocated struct{ count, bytes float64 }

func (a allocated) sub(b allocated) allocated { return allocated{a.count - b.count, a.bytes - b.bytes} }

// allocated returns the server's allocations so far. The heap profile reads the counters before it allocates anything.
// A scrape of /metrics reads them at a random point, which moves the result by thousands.
func (b *bench) allocated() (a allocated) {
	_, page := b.srv.Get("/debug/pprof/heap?debug=1")
	for line := range strings.Lines(page) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " = ")
		into := map[string]*float64{"# Mallocs": &a.count, "# TotalAlloc": &a.bytes}[name]
		if into == nil {
			continue
		}
		var err error
		*into, err = strconv.ParseFloat(value, 64)
		require.NoError(b.t, err)
	}
	require.NotZero(b.t, a.count)
	return a
}
