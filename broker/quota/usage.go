package quota

import (
	"maps"
	"slices"
	"time"
)

// Usage is kept in usageSlotCount time slots. The newest is still filling.
const (
	usageSlotDuration = 10 * time.Second
	usageSlotCount    = 7
)

// Use counts a client's bytes, requests and request time.
type Use struct {
	Produced, Fetched int64 // bytes
	Requests          int64
	Throttled         int64 // delays that a quota imposed
	Work              time.Duration
}

func (u *Use) add(v Use) {
	u.Produced += v.Produced
	u.Fetched += v.Fetched
	u.Requests += v.Requests
	u.Throttled += v.Throttled
	u.Work += v.Work
}

// usageHistory is a client's usage over about the last minute.
type usageHistory struct {
	since time.Time // time of the first use
	slots [usageSlotCount]struct {
		number int64
		use    Use
	}
}

func usageSlotOf(t time.Time) int64 { return max(t.Unix(), 0) / int64(usageSlotDuration/time.Second) }

// slotAt returns the slot that counts the use at a time.
func (h *usageHistory) slotAt(now time.Time) *Use {
	if h.since.IsZero() {
		h.since = now
	}
	number := usageSlotOf(now)
	s := &h.slots[number%usageSlotCount]
	if s.number != number {
		s.number, s.use = number, Use{}
	}
	return &s.use
}

func (h *usageHistory) merge(other *usageHistory) {
	if h.since.IsZero() || other.since.Before(h.since) {
		h.since = other.since
	}
	for i, from := range other.slots {
		if to := &h.slots[i]; from.number > to.number {
			*to = from
		} else if from.number == to.number {
			to.use.add(from.use)
		}
	}
}

func (h *usageHistory) total(now time.Time) (sum Use) {
	for _, s := range h.slots {
		if s.number > usageSlotOf(now)-usageSlotCount {
			sum.add(s.use)
		}
	}
	return sum
}

// period returns the time that the history covers, and at least a second.
func (h *usageHistory) period(now time.Time) time.Duration {
	oldest := time.Unix((usageSlotOf(now)-usageSlotCount+1)*int64(usageSlotDuration/time.Second), 0)
	return max(min(now.Sub(h.since), now.Sub(oldest)), time.Second)
}

// overflowIdentity collects the usage of disconnected clients once their table is full.
var overflowIdentity = identity{"(others)", "(others)"}

// saveHistoryLocked moves the connection's history to the table of disconnected clients.
func (c *Client) saveHistoryLocked(now time.Time) {
	if c.history.since.IsZero() {
		return
	}
	q, id := c.quotas, c.id.truncated()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sweepLocked(now)
	if q.disconnected[id] == nil && len(q.disconnected) >= trackedClientsMax {
		id = overflowIdentity
	}
	mergeInto(q.disconnected, id, &c.history)
	c.history = usageHistory{}
}

func mergeInto(table map[identity]*usageHistory, id identity, h *usageHistory) {
	if table[id] == nil {
		table[id] = new(usageHistory)
	}
	table[id].merge(h)
}

// Usage is the recent use of one client id of one user.
type Usage struct {
	User, ClientID string
	Connections    int           // open now
	Period         time.Duration // the time that Use covers: about a minute, or less for a new client
	Use
}

// Usage lists the clients that sent a request in about the last minute, in no order.
func (q *Quotas) Usage() []Usage {
	all, open := map[identity]*usageHistory{}, map[identity]int{}
	q.mu.Lock()
	clients := slices.Collect(maps.Keys(q.open))
	for id, h := range q.disconnected {
		mergeInto(all, id, h)
	}
	q.mu.Unlock()
	for _, c := range clients {
		c.mu.Lock()
		id := c.id.truncated()
		if !c.history.since.IsZero() {
			mergeInto(all, id, &c.history)
			open[id]++
		}
		c.mu.Unlock()
	}
	var list []Usage
	now := time.Now()
	for id, h := range all {
		if use := h.total(now); use != (Use{}) {
			list = append(list, Usage{id.user, id.clientID, open[id], h.period(now), use})
		}
	}
	return list
}
