package groupcoord

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"strandline/broker/group"
)

// counts holds the metrics of all groups. It is safe for concurrent use.
type counts struct {
	commits atomic.Int64
	expired atomic.Int64

	mu         sync.Mutex
	members    map[counted]int64 // groups in memory
	rebalances map[group.Type]int64
	tallies    map[*shard]tally // counts from each shard's last complete sweep
}

// Stats describes the groups of the partitions that this broker leads.
type Stats struct {
	// Groups counts groups by type and state. The counts of empty groups come from the last expiry sweep.
	Groups []GroupCount
	// Offsets is how many committed offsets the last expiry sweep found.
	Offsets int64
	// Since the start: offsets committed, and offsets dropped because they had
	// expired or their topic was deleted.
	Commits, Expired int64
	// Rebalances since the start, for each type. Where the broker assigns, each new
	// target assignment is one.
	Rebalances map[group.Type]int64
}

// GroupCount is how many groups there are of a type and state.
type GroupCount struct {
	Type  group.Type
	State group.State
	Count int64
}

// Stats returns the current group metrics.
func (g *Groups) Stats() Stats {
	c := &g.counts
	st := Stats{Commits: c.commits.Load(), Expired: c.expired.Load(), Rebalances: map[group.Type]int64{}}
	c.mu.Lock()
	defer c.mu.Unlock()
	all := maps.Clone(c.members)
	for _, t := range c.tallies {
		st.Offsets += t.offsets
	}
	for _, k := range kinds {
		typ := k.typ
		st.Rebalances[typ] = c.rebalances[typ]
		for _, t := range c.tallies {
			all[counted{typ, group.Empty}] += t.empty[typ]
		}
	}
	for of, n := range all {
		st.Groups = append(st.Groups, GroupCount{of.typ, of.state, n})
	}
	slices.SortFunc(st.Groups, func(a, b GroupCount) int {
		return strings.Compare(string(a.Type)+string(a.State), string(b.Type)+string(b.State))
	})
	return st
}

// count moves a group from its old type and state to the new ones in the metrics. The zero
// value means not counted.
func (c *counts) count(at *counted, now counted) {
	if *at == now {
		return
	}
	if now.state == group.PreparingRebalance {
		c.rebalanced(now.typ)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if *at != (counted{}) {
		if c.members[*at]--; c.members[*at] == 0 {
			delete(c.members, *at)
		}
	}
	if now != (counted{}) {
		c.members[now]++
	}
	*at = now
}

// appended counts the rebalances among records.
func (c *counts) appended(records []group.Record) {
	for _, r := range records {
		if r.Value == nil || len(r.Key) < 2 {
			continue
		}
		for _, k := range kinds {
			if k.set && k.target == group.RecordType(binary.BigEndian.Uint16(r.Key)) {
				c.rebalanced(k.typ)
			}
		}
	}
}

func (c *counts) rebalanced(typ group.Type) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rebalances[typ]++
}

// answered counts the successful commits in a reply.
func (c *counts) answered(r group.Reply) {
	if r.Commit == nil || r.Err != nil {
		return
	}
	for _, err := range r.Commit.Partitions {
		if err == nil {
			c.commits.Add(1)
		}
	}
}

// swept stores the counts from a shard's completed sweep.
func (c *counts) swept(s *shard, t tally) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tallies[s] = t
}

// left drops an unloaded shard's counts.
func (c *counts) left(s *shard) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.tallies, s)
}
