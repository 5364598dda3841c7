package traffic

import (
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"strandline/internal/cluster"
)

const (
	// clientsMax bounds the rows of a clientTable. A full table evicts the half of the clients with the least traffic.
	clientsMax = 1024
	// nameMax is how many bytes of a client id or a principal the table keeps.
	nameMax = 200
)

// Identity names a client. ClientID is the client's own text and may hold any character.
type Identity struct {
	ClientID  string `json:"clientId"`
	Host      string `json:"host"`
	Principal string `json:"principal"`
}

// Conn caches the client Identity of one connection. Its zero value is ready for use.
type Conn struct{ last *caller }

type caller struct {
	Identity
	rawID string
	// Bytes not yet added to a clientTable, because its lock was busy.
	pending, pendingHeldBack atomic.Int64
}

// Client counts the traffic of one client request. It stays valid after the request's buffer is released, and is safe
// for concurrent use. The zero value counts nothing.
type Client struct {
	meter  *Meter
	reach  Locality
	caller *caller // set only for a client whose zone is unknown
}

// Client returns the traffic counter for a request's sender. A zone without brokers is treated as unknown, because it
// may be an alias of this broker's zone. Only the goroutine that reads the connection may call it.
func (m *Meter) Client(c *Conn, zone string, clientID []byte, principal, remote string) Client {
	switch {
	case m == nil:
		return Client{}
	case zone == m.zone:
		return Client{meter: m, reach: SameZone}
	case zone != "":
		for _, b := range m.image().Brokers() {
			if b.Rack == zone {
				return Client{meter: m, reach: CrossZone}
			}
		}
	}
	return Client{meter: m, reach: UnknownZone, caller: c.caller(clientID, principal, remote)}
}

func (c *Conn) caller(clientID []byte, principal, remote string) *caller {
	clientID = clientID[:min(len(clientID), nameMax)]
	if c.last == nil || c.last.rawID != string(clientID) {
		host, _, err := net.SplitHostPort(remote)
		if err != nil {
			host = remote
		}
		id := string(clientID)
		principal = strings.Clone(principal[:min(len(principal), nameMax)])
		c.last = &caller{
			Identity: Identity{strings.ToValidUTF8(id, "?"), host, strings.ToValidUTF8(principal, "?")},
			rawID:    id,
		}
	}
	return c.last
}

// CountLatencyBypass counts bytes of bucket topics that bypassed the object store because its latency was slowing the
// client. Only the connection's reader may call it.
func (m *Meter) CountLatencyBypass(c *Conn, clientID []byte, principal, remote string, bytes int) {
	if m != nil && bytes > 0 {
		who := c.caller(clientID, principal, remote)
		m.heldBack.add(who.Identity, &who.pendingHeldBack, bytes)
	}
}

// Count counts bytes that the client produced or consumed.
func (c Client) Count(cause Cause, topic cluster.TopicID, bytes int) {
	if c.meter == nil || bytes <= 0 {
		return
	}
	c.meter.add(Flow{topic, cause, c.reach}, bytes)
	if c.reach == UnknownZone {
		c.meter.clients.add(c.caller.Identity, &c.caller.pending, bytes)
	}
}

type clientRow struct {
	bytes  int64
	weight int64 // bytes, halved by each DecayClientWeights
}

type clientTable struct {
	mu      sync.Mutex
	rows    map[Identity]clientRow
	weights []int64 // a reusable buffer for evictSmallerHalfLocked
}

func (t *clientTable) add(id Identity, pending *atomic.Int64, newBytes int) {
	pending.Add(int64(newBytes))
	if !t.mu.TryLock() {
		return
	}
	defer t.mu.Unlock()
	if t.rows == nil {
		t.rows = map[Identity]clientRow{}
	}
	bytes := pending.Swap(0)
	row, ok := t.rows[id]
	if !ok && len(t.rows) >= clientsMax {
		t.evictSmallerHalfLocked()
	}
	t.rows[id] = clientRow{row.bytes + bytes, row.weight + bytes}
}

func (t *clientTable) evictSmallerHalfLocked() {
	t.weights = t.weights[:0]
	for _, row := range t.rows {
		t.weights = append(t.weights, row.weight)
	}
	slices.Sort(t.weights)
	for id, row := range t.rows {
		if row.weight <= t.weights[len(t.weights)/2] {
			delete(t.rows, id)
		}
	}
}

// UnknownZoneBytesByClient returns the byte counts of the busiest clients whose zone is unknown. A count may be too
// low: it restarts from zero if the client was evicted from the table, and it may omit the latest request.
func (m *Meter) UnknownZoneBytesByClient() map[Identity]float64 {
	if m == nil {
		return nil
	}
	return m.clients.bytes()
}

// LatencyBypassBytesByClient returns, for the largest clients, the bytes that bypassed the store because of its
// latency.
func (m *Meter) LatencyBypassBytesByClient() map[Identity]float64 {
	if m == nil {
		return nil
	}
	return m.heldBack.bytes()
}

func (t *clientTable) bytes() map[Identity]float64 {
	clients := map[Identity]float64{}
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, row := range t.rows {
		clients[id] = float64(row.bytes)
	}
	return clients
}

// DecayClientWeights halves every client's eviction weight, so that a full table evicts inactive clients before new
// clients.
func (m *Meter) DecayClientWeights() {
	if m == nil {
		return
	}
	for _, t := range []*clientTable{&m.clients, &m.heldBack} {
		t.mu.Lock()
		for id, row := range t.rows {
			t.rows[id] = clientRow{row.bytes, row.weight / 2}
		}
		t.mu.Unlock()
	}
}
