package quota

import (
	"math"
	"slices"
	"time"

	"strandline/metadata/config"
)

// account tracks the usage of one quota, measured in two ways.
//
// samples give the rate as Kafka computes it: their sum divided by their window. Samples expire, so they undercount a
// request that costs more than a whole window's quota. level covers that case: it is a token bucket that rises with
// each use and drains at the quota rate.
type account struct {
	window    config.QuotaWindow
	perSecond float64
	now       time.Time
	samples   []sample // oldest first
	level     float64
	line      []*place // the consumers that wait for room, longest first
}

// requestTimeGrace is the CPU time, in percent-seconds (25 is 0.25 s of one core), that a client may use without going
// into debt. With it, a tiny quota delays cheap requests no longer than Kafka would.
const requestTimeGrace = 25

type sample struct {
	first, last time.Time
	sum         float64
}

// windowSeconds is the length of a full window in seconds.
func (a *account) windowSeconds() float64 {
	return float64(a.window.Samples) * a.window.Sample.Seconds()
}

// burst is the most that fits the quota at once, after a time without any use.
func (a *account) burst() float64 {
	return (a.windowSeconds() - a.window.Sample.Seconds()) * a.perSecond
}

// advance moves the account's clock to now, draining the token bucket and dropping expired samples.
func (a *account) advance(now time.Time) {
	if !now.After(a.now) {
		return
	}
	a.level = max(a.level-now.Sub(a.now).Seconds()*a.perSecond, 0)
	a.now = now
	a.samples = slices.DeleteFunc(a.samples, func(s sample) bool {
		return now.Sub(s.last).Seconds() >= a.windowSeconds()
	})
}

func (a *account) add(amount float64) {
	a.level += amount
	a.addSample(amount)
}

// refund takes back a part of a recent add.
func (a *account) refund(amount float64) {
	a.level = max(a.level-amount, 0)
	for i := len(a.samples) - 1; i >= 0 && amount > 0; i-- {
		part := min(amount, a.samples[i].sum)
		a.samples[i].sum -= part
		amount -= part
	}
}

// addSample adds usage to the rate samples, but not to the token bucket.
func (a *account) addSample(amount float64) {
	if n := len(a.samples); n == 0 || a.now.Sub(a.samples[n-1].first) >= a.window.Sample {
		a.samples = append(a.samples, sample{first: a.now})
	}
	s := &a.samples[len(a.samples)-1]
	s.last, s.sum = a.now, s.sum+amount
}

// headroom is the usage left before the rate exceeds the quota; negative above it. As in
// Kafka, missing samples count as empty ones, so a new client may send a burst.
func (a *account) headroom() float64 {
	var elapsed time.Duration
	if len(a.samples) > 0 {
		elapsed = a.now.Sub(a.samples[0].first)
	}
	missing := max(a.window.Samples-1-int(elapsed/a.window.Sample), 0)
	seconds := elapsed.Seconds() + float64(missing)*a.window.Sample.Seconds()
	room := max(seconds, time.Millisecond.Seconds()) * a.perSecond
	for _, s := range a.samples {
		room -= s.sum
	}
	return room
}

// debt is how far the token bucket's level exceeds one window's quota; negative if it is below.
func (a *account) debt() float64 { return a.level - a.windowSeconds()*a.perSecond }

// timeToRepay returns how long it takes to work off excess usage at the quota rate, in whole milliseconds.
func (a *account) timeToRepay(excess float64) time.Duration {
	if excess <= 0 {
		return 0
	}
	return time.Duration(min(math.Round(excess/a.perSecond*1000), math.MaxInt32)) * time.Millisecond
}

// delay returns the throttle time that would apply if extraUsage were added to the account.
func (a *account) delay(k kind, extraUsage float64) time.Duration {
	switch k {
	case connections:
		return min(a.timeToRepay(extraUsage-a.headroom()), a.window.Sample)
	case requestTime:
		// Kafka caps this delay at one sample period. That is too short for a costly request, so also wait out the debt.
		return max(min(a.timeToRepay(extraUsage-a.headroom()), a.window.Sample),
			a.timeToRepay(extraUsage+min(a.debt(), a.level-requestTimeGrace)))
	case mutations:
		return a.timeToRepay(extraUsage + a.debt())
	default:
		return a.timeToRepay(extraUsage + max(-a.headroom(), a.debt()))
	}
}

// initialDelay is how long a new connection waits for the account's existing debt.
func (a *account) initialDelay(k kind) time.Duration {
	if k == requestTime {
		return a.delay(k, 0)
	}
	return a.timeToRepay(a.debt())
}

// unused reports whether the account has no remaining usage, so that it can be discarded.
func (a *account) unused(k kind) bool {
	return len(a.samples) == 0 && len(a.line) == 0 && (a.level == 0 || k == connections)
}
