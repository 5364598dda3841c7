package cost

import (
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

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
//
// The server also allocates for each second that passes: for its timers, and for up to 50 syncs while a log gets
// writes. A slow machine would show that as the requests' cost. So the figure is the difference between many requests
// and a few that take as long, and are still frequent enough to cause every sync.
func (b *bench) measure(l load) allocated {
	const warm = 200 // pools and buffers have what they need
	const fewSpacing = 10 * time.Millisecond
	fewMax := l.many / 2
	requests := l.prepare(b, warm+l.many+fewMax)
	b.run(l, requests[:warm])

	before := b.allocated()
	began := time.Now()
	b.run(l, requests[warm:][:l.many])
	took := time.Since(began)
	between := b.allocated()

	few := min(1+int(took/fewSpacing), fewMax)
	b.run(l.spreadOver(took, few), requests[warm+l.many:][:few])
	spent := between.sub(before).sub(b.allocated().sub(between))
	more := float64(l.many - few)
	return allocated{spent.count / more, spent.bytes / more}
}

// spreadOver returns the load with a pause after each answer, so that count requests last the given time from now.
func (l load) spreadOver(lasting time.Duration, count int) load {
	check, due := l.check, time.Now()
	l.check = func(t testing.TB, r kmsg.Response) {
		check(t, r)
		due = due.Add(lasting / time.Duration(count))
		kit.Pause(time.Until(due))
	}
	return l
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
