package quota

import (
	"slices"
	"time"
)

// turnKept is how long a consumer's turn is kept after its delay has ended. A frozen or paused consumer delays the
// others no longer than that.
const turnKept = 30 * time.Second

// fetchDelayMax is the longest delay after a refused response. The consumer then asks again, and keeps its place. A
// delayed connection serves no request, so with minutes of delay, clients would time out and lose their places, and
// a queue's workers could not acknowledge records before their locks expired.
const fetchDelayMax = 5 * time.Second

// place is a connection's place in the line of an account, after its fetch response was refused.
//
// A response that fits the quota is always served. But other consumers may use the room as fast as it appears, and a
// large batch never fits. So a response that does not fit is served too, if the account has no debt and it is that
// connection's turn. It leaves a debt of less than itself (Q1). No other response leaves any debt, so the first in
// line is served once the debt is repaid (Q4).
type place struct {
	account *account // nil while the connection is in no line
	bytes   float64  // the size of the refused response
	due     time.Time
}

// leave gives up the place, if the connection has one.
func (p *place) leave() {
	if a := p.account; a != nil {
		a.line = slices.DeleteFunc(a.line, func(other *place) bool { return other == p })
	}
	*p = place{}
}

// admitFetch charges a fetch response and returns 0, or returns how long its connection must wait. p is the
// connection's place.
func (a *account) admitFetch(p *place, bytes float64) time.Duration {
	if p.account != a { // another quota may apply by now
		p.leave()
	}
	delay := min(a.fetchDelay(p, bytes), fetchDelayMax)
	if delay == 0 {
		p.leave()
		a.add(bytes)
		return 0
	}
	if p.account == nil {
		a.line = append(a.line, p)
	}
	*p = place{account: a, bytes: bytes, due: a.now.Add(delay)}
	return delay
}

// fetchDelay returns the time until a response fits the quota or has its turn.
func (a *account) fetchDelay(p *place, bytes float64) time.Duration {
	untilRoom := a.delay(fetched, bytes)
	if untilRoom == 0 {
		return 0
	}
	untilTurn := a.delayUntilTurn(p)
	switch {
	case bytes > a.burst(): // it never fits
		return untilTurn
	case untilTurn == 0 && p.account == nil: // as in Kafka, a response first waits for room
		return untilRoom
	}
	return min(untilRoom, untilTurn)
}

// delayUntilTurn returns 0 if it is p's turn, and otherwise an estimate of the time until then.
func (a *account) delayUntilTurn(p *place) time.Duration {
	// Delays are rounded, so connections that wait for the same debt do not return at the same time.
	soon := a.now.Add(a.window.Sample)
	var bytesAhead float64
	othersTurn := false
	for _, ahead := range a.line {
		if ahead == p {
			break
		}
		if a.now.Sub(ahead.due) <= turnKept {
			bytesAhead += ahead.bytes
			othersTurn = othersTurn || !ahead.due.After(soon)
		}
	}
	if !othersTurn && a.timeToRepay(a.debt()) == 0 {
		return 0
	}
	delay := a.timeToRepay(a.debt() + bytesAhead)
	if othersTurn {
		delay = max(delay, a.window.Sample/10) // the other connection may be late
	}
	return delay
}
