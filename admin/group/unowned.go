package group

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
)

// AddUnowned sets Unowned for the stable consumer groups. It leaves it empty if no broker answers within wait.
func AddUnowned(ctx context.Context, conn *client.Connection, wait time.Duration, groups []Group) {
	reads := map[string]kadm.TopicsSet{}
	for _, g := range groups {
		if g.State == "Stable" && len(g.subscribed) > 0 {
			reads[g.Group] = kadm.TopicsSet{}
			for _, topic := range g.subscribed {
				reads[g.Group][topic] = nil
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	partitions, _ := partitionsOfTopics(ctx, conn, reads) // AddLag reports the same failure
	for i, g := range groups {
		if reads[g.Group] != nil {
			groups[i].Unowned = g.unowned(partitions)
		}
	}
}

// unowned returns the partitions of the subscribed topics that are in no member's assignment.
func (g *Group) unowned(partitions map[string][]int32) []Assignment {
	var owned, unowned kadm.TopicsSet
	for _, m := range g.Members {
		for _, t := range m.Assignment {
			owned.Add(t.Topic, t.Partitions...)
		}
	}
	for _, topic := range slices.Compact(slices.Sorted(slices.Values(g.subscribed))) {
		for _, p := range partitions[topic] {
			if !owned.Lookup(topic, p) {
				unowned.Add(topic, p)
			}
		}
	}
	return assignment(unowned)
}
