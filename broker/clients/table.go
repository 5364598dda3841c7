package clients

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// closedClientsMax bounds the clients whose closed connections are remembered. Further ones count as others.
const closedClientsMax = 4096

var others = Identity{Address: "(others)"}

// Table holds the clients of one broker. It is safe for concurrent use.
type Table struct {
	mu        sync.Mutex
	open      map[*Meter]struct{}
	closed    map[Identity]*traffic
	sweptSlot int64
	refusals  []Refusal // the oldest first
}

// NewTable returns an empty table.
func NewTable() *Table {
	return &Table{open: map[*Meter]struct{}{}, closed: map[Identity]*traffic{}}
}

// Open adds a connection from an IP address.
func (t *Table) Open(now time.Time, address string) *Meter {
	m := &Meter{traffic: traffic{since: now}}
	m.identity.Store(&Identity{Address: address})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open[m] = struct{}{}
	return m
}

// Close removes a connection. Its recent traffic still counts, so a client that connects for each request is seen.
func (t *Table) Close(now time.Time, m *Meter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, m)
	t.sweepLocked(now)
	if m.traffic.idle(now) {
		return
	}
	id := m.Identity()
	if t.closed[id] == nil && len(t.closed) >= closedClientsMax {
		id = others
	}
	if t.closed[id] == nil {
		t.closed[id] = new(traffic)
	}
	t.closed[id].merge(now, &m.traffic)
}

// sweepLocked forgets closed connections without recent requests. It works at most once in each slot.
func (t *Table) sweepLocked(now time.Time) {
	if t.sweptSlot == slotOf(now) {
		return
	}
	t.sweptSlot = slotOf(now)
	maps.DeleteFunc(t.closed, func(_ Identity, past *traffic) bool { return past.idle(now) })
}

// Usage sums the connections of one client.
type Usage struct {
	Connections int // open now
	// Period is the time that the counts cover: about a minute, or less for a new client.
	Period                             time.Duration
	Requests, ReceivedBytes, SentBytes int64
}

func (u Usage) plus(now time.Time, t *traffic) Usage {
	u.Period = max(u.Period, t.period(now))
	u.Requests += t.requests.sum(now)
	u.ReceivedBytes += t.received.sum(now)
	u.SentBytes += t.sent.sum(now)
	return u
}

// Usage returns the clients that are connected, or have sent a request in about the last minute.
func (t *Table) Usage(now time.Time) map[Identity]Usage {
	all := map[Identity]Usage{}
	t.mu.Lock()
	t.sweepLocked(now)
	for id, past := range t.closed {
		all[id] = Usage{}.plus(now, past)
	}
	open := slices.Collect(maps.Keys(t.open))
	t.mu.Unlock()
	for _, m := range open {
		id := m.Identity()
		usage := all[id].plus(now, &m.traffic)
		usage.Connections++
		all[id] = usage
	}
	return all
}

// MostConnected returns the client with the most open connections from an address, or the zero value.
func (t *Table) MostConnected(address string) (most Identity) {
	counts := map[Identity]int{}
	t.mu.Lock()
	defer t.mu.Unlock()
	for m := range t.open {
		id := m.Identity()
		if id.Address != address {
			continue
		}
		counts[id]++
		if counts[id] > counts[most] {
			most = id
		}
	}
	return most
}
