package partition

import (
	"slices"
	"sync/atomic"

	"strandline/broker/load"
	"strandline/internal/cluster"
)

// Traffic counts the bytes of record batches that clients have exchanged with a
// replica since it was opened. The request handlers add to it.
type Traffic struct {
	In, Out atomic.Int64
	// Load measures the lasting traffic of the replica in its present role. It includes that of in-sync followers.
	Load load.Meter
}

// CountRead counts bytes that were sent to a consumer. nearby says that the consumer would read here whichever replica
// led. Remote reads are no load.
func (t *Traffic) CountRead(bytes int, tier Tier, nearby bool) {
	t.Out.Add(int64(bytes))
	switch {
	case tier == Remote:
	case nearby:
		t.Load.Add(load.Nearby, bytes)
	default:
		t.Load.Add(load.Consumed, bytes)
	}
}

// keepsUp reports whether what a follower fetches is load. It is not while the follower catches up or is being added.
func (r *role) keepsUp(follower cluster.BrokerID) bool {
	return slices.Contains(r.ISR, follower) && !slices.Contains(r.Adding, follower)
}

// Traffic returns the replica's counters.
func (rep *replica) Traffic() *Traffic { return rep.traffic }
