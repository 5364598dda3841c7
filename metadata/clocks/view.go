package clocks

import "time"

// View is what a node has learnt from its last exchange with the controller. The zero value trusts the node's own clock.
type View struct {
	// Awaited says that the node belongs to a cluster, and has had no exchange yet.
	Awaited bool
	// Skew is as of the last exchange.
	Skew Skew

	own              origin // this node's clock at the last exchange
	earliest, latest origin // as in Median; unknown without one
	agreed           origin // the last median on which the clocks were not split
}

// Skew says how far a node's clock is from the others.
type Skew struct {
	// Ahead is negative for a clock that is behind.
	Ahead time.Duration
	// FromMedian says that Ahead is measured from the median, so this clock is to blame for it. Otherwise it is measured
	// from the controller's clock, or from the other side of an even split.
	FromMedian bool
	// Unconfirmed is as in Median. Ahead is then 0.
	Unconfirmed bool
}

// After returns the view after an exchange that has just ended. controller is the controller's own clock. m is nil if
// it sent no median, because the cluster is too small.
func (v View) After(now Instant, controller time.Time, m *Median) View {
	originOf := func(wall time.Time) origin { return Instant{wall, now.Uptime}.origin() }
	own := now.origin()
	if m == nil {
		return View{Skew: Skew{Ahead: own.sub(originOf(controller))}}
	}
	if m.Pending {
		return v
	}
	next := View{own: own, earliest: originOf(m.Earliest), latest: originOf(m.Latest), agreed: v.agreed}
	if m.Unconfirmed {
		next.Skew.Unconfirmed = true
		return next
	}
	next.Skew.Ahead = own.sub(next.earliest)
	if m.Earliest.Equal(m.Latest) {
		next.agreed = next.earliest
		next.Skew.FromMedian = true
	} else if fromLatest := own.sub(next.latest); fromLatest.Abs() > next.Skew.Ahead.Abs() {
		next.Skew.Ahead = fromLatest
	}
	return next
}

// Expiry returns the time against which to measure ages: the earlier of the node's clock and the median (K1, K2).
func (v View) Expiry(now Instant) time.Time {
	if v.earliest.known() && now.origin().sub(v.earliest) > Tolerance {
		return v.earliest.at(now.Uptime)
	}
	return now.Wall
}

// Stamp returns the time to store (K1, K3).
func (v View) Stamp(now Instant) time.Time {
	own := now.origin()
	if !v.latest.known() || own.near(v.latest) || (v.InDoubt(now) && own.compare(v.latest) > 0) {
		return now.Wall
	}
	return v.latest.at(now.Uptime)
}

// Behind returns how far the node's clock is behind the median, or 0 if that is within Tolerance. In an even split it
// goes by the earlier side, because either may be right.
func (v View) Behind(now Instant) time.Duration {
	if !v.earliest.known() {
		return 0
	}
	if behind := v.earliest.sub(now.origin()); behind > Tolerance {
		return behind
	}
	return 0
}

// InDoubt reports whether only an exchange can tell the right stamp. That is so before the first one, and after the
// node's clock has jumped away from the median. Either that clock is wrong, or the machine was suspended and the median
// has stood still.
func (v View) InDoubt(now Instant) bool {
	own := now.origin()
	return v.Awaited || (v.latest.known() && !own.near(v.own) && !own.near(v.latest))
}
