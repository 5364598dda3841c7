package cost

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"strandline/integration/kit"
)

// The units of the figures, as the tables name them.
const (
	unitRate        = "MB/s"
	unitCPU         = "CPU-s/GB"
	unitP50         = "p50, ms"
	unitP99         = "p99, ms"
	unitP999        = "p99.9, ms"
	unitMemory      = "MB of memory per broker"
	unitPlainRead   = "% of a plain read"
	unitEachSecond  = "per second"
	unitCPUEach     = "CPU-ms each"
	unitDeliveryP50 = "end-to-end p50, ms"
	unitDeliveryP99 = "end-to-end p99, ms"
	unitSeconds     = "seconds"
	unitCores       = "cores that all brokers use"
	// These appear only in the line of each turn.
	unitCompiler = "compiler, %"
	unitBusy     = "busy cores, with clients and compiler"
	unitOther    = "idle side, % of a core"
	unitDisk     = "from the disk, %"
)

const comparedRounds, turnAttempts = 5, 3

// workload is a load that both sides get.
type workload struct {
	name  string
	topic string
	// deletes says that retention must be deleting from the topic during the rounds.
	deletes bool
	// refills has the page cache filled before each counted turn. It is for a load whose cost is mostly new pages.
	refills bool
	// writesLittle spares the first filling too, which would evict what the load reads.
	writesLittle bool
	// touchedBytes of free memory are touched just before each counted turn. It is for a short load that reads the disk.
	touchedBytes int
	// step and round are the lengths of a turn, during the warm-up and after it.
	step, round time.Duration
	// warmUpMax bounds Kafka's warm-up. The bounds keep the default loads within an hour.
	warmUpMax time.Duration
	// warmUpMin is for a load under which Kafka's cost stays level for a while, and then falls again.
	warmUpMin time.Duration
	// warm says that Kafka has just been warmed with the same requests.
	warm bool
	// before, if set, prepares each turn. Neither its time nor its CPU time counts.
	before func(t *turn)
	run    func(t *turn) error
	// after, if set, adds values to a counted turn once its CPU time has been read.
	after func(t *turn)
	// units are the rows of the table.
	units []string
}

// turn is one side's load for some seconds.
type turn struct {
	*side
	leaderAddrs []string
	lasting     time.Duration
	counted     bool // false during the warm-up

	// The load sets took, and either bytes or operations. It may add values by unit.
	operations int
	bytes      int
	took       time.Duration
	values     map[string]float64
}

// setDuration is for a turn that is one long operation.
func (t *turn) setDuration(took time.Duration) {
	t.operations = 1
	t.took = took
	t.values[unitSeconds] = took.Seconds()
}

// scaled shortens the times for the short form.
func (w workload) scaled() workload {
	if testing.Short() {
		w.step = time.Second
		w.round = time.Second
		w.warmUpMin = 0
		w.warmUpMax = 5 * time.Second
	}
	return w
}

// compare warms both sides, gives them turns, and adds the rows.
func (c *comparison) compare(b *testing.B, w workload) map[*side]figures {
	w = w.scaled()
	if !w.writesLittle {
		c.filler.fill(b) // not for each step, because it can take longer than a turn
	}
	if w.warm {
		c.takeTurn(b, w, c.kafka, false)
	} else {
		c.warmKafka(b, w)
	}
	c.warmStrandline(b, w)
	results := map[*side]figures{}
	starts := map[*side]int64{}
	for _, s := range c.sides() {
		results[s] = figures{}
		starts[s] = s.logStart(b, w.topic)
	}
	for _, s := range c.inTurns(comparedRounds) {
		for unit, value := range c.takeTurn(b, w, s, true) {
			results[s].note(unit, value)
		}
	}
	for s, start := range starts {
		if w.deletes && (start == 0 || s.logStart(b, w.topic) == start) {
			c.warn("%s: %s's retention did not delete throughout the rounds.", w.name, s.name)
		}
	}
	c.addRows(w.name, results, w.units)
	return results
}

// inTurns lists both sides in each round. Their order alternates, so that a drift of the
// machine's speed favours neither.
func (c *comparison) inTurns(rounds int) (turns []*side) {
	order := c.sides()
	for range roundsOf(rounds) {
		slices.Reverse(order)
		turns = append(turns, order...)
	}
	return turns
}

// isFilled reports whether the topic has reached the size that it keeps under the load.
func (w workload) isFilled(b *testing.B, s *side) bool {
	return !w.deletes || s.logStart(b, w.topic) > 0
}

// warmStrandline only fills the topic and the caches, because there is no code to compile.
func (c *comparison) warmStrandline(b *testing.B, w workload) {
	c.takeTurn(b, w, c.ours, false)
	for began := time.Now(); !w.isFilled(b, c.ours) && time.Since(began) < w.warmUpMax/4; {
		c.takeTurn(b, w, c.ours, false)
	}
}

// warmKafka runs the load until isWarm holds, and prints the series.
func (c *comparison) warmKafka(b *testing.B, w workload) {
	var costs, compiling []float64
	began := time.Now()
	for !isWarm(costs, compiling) || !w.isFilled(b, c.kafka) || time.Since(began) < w.warmUpMin {
		if time.Since(began) >= w.warmUpMax {
			c.warn("%s: Kafka's warm-up hit its bound of %v, so Kafka may not be warm.", w.name, w.warmUpMax)
			break
		}
		values := c.takeTurn(b, w, c.kafka, false)
		costs = append(costs, cmp.Or(values[unitCPU], values[unitCPUEach]))
		compiling = append(compiling, values[unitCompiler]/100)
	}
	c.logf("%s: Kafka's CPU cost in %.0f s of warm-up: %.3g", w.name, time.Since(began).Seconds(), costs)
	c.logf("%s: its compiler's share of the CPU time: %.2f", w.name, compiling)
}

// settle keeps the last turn's deletions and compilations out of the next one. It waits until
// all brokers together use under a fifth of a core, but for at most three seconds.
func (c *comparison) settle(b *testing.B) {
	const watched = 750 * time.Millisecond // longer than retention takes to come round
	pids := slices.Concat(c.ours.pids(), c.kafka.pids())
	for range 4 {
		before := processCPU(b, pids...)
		kit.Pause(watched)
		if processCPU(b, pids...)-before < watched/5 {
			return
		}
	}
}

// takeTurn prints and returns a turn's values by unit. If a request fails, as after an
// election, it warns and repeats the turn.
func (c *comparison) takeTurn(b *testing.B, w workload, s *side, counted bool) map[string]float64 {
	phase, lasting := "warm-up", w.step
	if counted {
		phase, lasting = "round", w.round
	}
	for attempt := 1; ; attempt++ {
		t := &turn{
			side:        s,
			leaderAddrs: s.leaders(b, w.topic),
			lasting:     lasting,
			counted:     counted,
			values:      map[string]float64{},
		}
		c.prepare(b, w, t)
		err := c.measure(b, w, t)
		if err == nil {
			c.logf("%s, %s, %s: %s", w.name, s.name, phase, describeValues(t.values))
			return t.values
		}
		require.Less(b, attempt, turnAttempts, "%s: %v", s.name, err)
		c.warn("%s: %s failed in a %s, and repeats the turn: %v", w.name, s.name, phase, err)
		c.settle(b)
	}
}

// prepare does the untimed work before a turn.
func (c *comparison) prepare(b *testing.B, w workload, t *turn) {
	if w.before != nil {
		w.before(t)
	}
	if !t.counted {
		return
	}
	unix.Sync()
	if w.refills {
		c.filler.fill(b)
	}
	c.settle(b)
	if w.touchedBytes > 0 { // last, because the effect lasts only seconds
		touchFreeMemory(b, w.touchedBytes)
	}
}

// measure runs the load, and adds the values that every load has.
func (c *comparison) measure(b *testing.B, w workload, t *turn) error {
	idle := c.ours
	if t.side == c.ours {
		idle = c.kafka
	}
	began := time.Now()
	idleBefore := processCPU(b, idle.pids()...)
	compilerBefore := compilerCPU(b, t.pids()...)
	clientsBefore := processCPU(b, os.Getpid())
	before := processCPU(b, t.pids()...)
	if err := w.run(t); err != nil {
		return err
	}
	cpu := processCPU(b, t.pids()...) - before
	compiler := compilerCPU(b, t.pids()...) - compilerBefore
	idleCPU := processCPU(b, idle.pids()...) - idleBefore
	clients := processCPU(b, os.Getpid()) - clientsBefore
	elapsed := time.Since(began).Seconds()
	charged := (cpu - compiler).Seconds()
	t.values[unitCores] = charged / elapsed
	t.values[unitBusy] = (cpu + idleCPU + clients).Seconds() / elapsed
	if t.operations > 0 {
		t.values[unitEachSecond] = float64(t.operations) / t.took.Seconds()
		t.values[unitCPUEach] = 1000 * charged / float64(t.operations)
	} else {
		t.values[unitRate] = rate(t.bytes, t.took)
		t.values[unitCPU] = charged / (float64(t.bytes) / 1e9)
	}
	t.values[unitCompiler] = 100 * compiler.Seconds() / cpu.Seconds()
	t.values[unitOther] = 100 * idleCPU.Seconds() / elapsed
	if w.after != nil && t.counted {
		w.after(t)
	}
	return nil
}

func describeValues(values map[string]float64) string {
	var all []string
	for _, unit := range slices.Sorted(maps.Keys(values)) {
		all = append(all, fmt.Sprint(unit, " = ", rounded(values[unit])))
	}
	return strings.Join(all, "; ")
}
