package seams

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/tiering/recovery"
)

var groups = []string{"audit", "search", "mail"}

// committers returns all groups that may have offsets.
func committers() []string { return slices.Concat(groups, slices.Sorted(maps.Values(applications))) }

func drawOffsetsTopic(w *world, file map[string]string) {
	file["offsets.topic.num.partitions"] = pick(w, "1", "2", "3")
}

func offsetFact(group, topic string, partition int32) fact {
	return fact{topic, fmt.Sprintf("offset of group %s in partition %d", group, partition)}
}

func (c *cluster) commit(group, topic string, partition int32, at int64) {
	offsets := kadm.OffsetsList{{Topic: topic, Partition: partition, At: at, LeaderEpoch: -1, Metadata: group}}.Offsets()
	get(c, func() (kadm.OffsetResponses, error) { return c.CommitOffsets(ctx, group, offsets) })
}

func (c *cluster) offsets(group string) kadm.OffsetResponses {
	return get(c, func() (kadm.OffsetResponses, error) { return c.FetchOffsets(ctx, group) })
}

// forget deletes a group's offsets in a topic.
func (c *cluster) forget(group, topic string) {
	var partitions kadm.TopicsSet
	for n := range c.offsets(group)[topic] {
		partitions.Add(topic, n)
	}
	if len(partitions) > 0 {
		get(c, func() (kadm.DeleteOffsetsResponses, error) { return c.DeleteOffsets(ctx, group, partitions) })
	}
}

// commitOffsets also deletes offsets and whole groups.
func commitOffsets(w *world) {
	for _, group := range groups {
		t, ok := w.anyTopic()
		switch kind := w.rng.IntN(8); {
		case !ok:
		case kind == 0:
			w.note("%s forgets %s", group, t.Topic)
			w.both(func(c *cluster) { c.forget(group, t.Topic) })
		case kind == 1 && len(w.subject.offsets(group)) > 0:
			if w.deleted != "" {
				continue // the undelete would return the group's offsets in that topic, which the twin has then lost
			}
			w.note("delete the group %s", group)
			w.both(func(c *cluster) {
				get(c, func() (kadm.DeleteGroupResponse, error) { return c.DeleteGroup(ctx, group) })
			})
		case kind < 6:
			n := w.rng.Int32N(int32(len(t.Partitions)))
			at := w.twin.offsetAt(t.Topic, n, latest) / pick(w, int64(1), 2)
			w.note("%s commits %d in %s-%d", group, at, t.Topic, n)
			w.both(func(c *cluster) { c.commit(group, t.Topic, n, at) })
		}
	}
}

func portrayOffsets(_ *world, c *cluster, p portrait) error {
	for _, group := range committers() {
		for _, o := range c.offsets(group).Sorted() {
			p[offsetFact(group, o.Topic, o.Partition)] = fmt.Sprintf("%d %q", o.At, o.Metadata)
		}
	}
	return nil
}

// concedeOffsets takes the offsets of an emptied topic to its end.
func concedeOffsets(w *world, plan *recovery.Plan, before portrait) {
	for _, group := range committers() {
		for _, name := range w.emptied(plan) {
			for n := range w.twin.topics()[name].Partitions {
				if before[offsetFact(group, name, n)] != "" {
					w.twin.commit(group, name, n, 0)
				}
			}
		}
	}
}
