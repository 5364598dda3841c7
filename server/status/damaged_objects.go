package status

import (
	"fmt"
	"maps"
	"slices"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/tiering/objstore"
)

// localDamagedObjects summarizes, per partition and in object key order, the damaged objects that this broker has
// found. A zero topic id selects all topics, and also objects that belong to no topic.
func (r *Reporter) localDamagedObjects(topic cluster.TopicID) (all []report.DamagedObjects) {
	img, index := r.Meta.Image(), map[cluster.TopicPartition]int{}
	for _, o := range r.Parts.Remote.BadObjects() {
		tp, name := cluster.TopicPartition{Partition: -1}, ""
		if t, ok := img.TopicByID(o.Partition.Topic); ok {
			tp, name = o.Partition, t.Name
		}
		if !topic.IsZero() && topic != tp.Topic {
			continue
		}
		if _, ok := index[tp]; !ok {
			index[tp] = len(all)
			all = append(all, report.DamagedObjects{
				Topic:       name,
				Partition:   tp.Partition,
				Key:         o.Key,
				Error:       o.Err.Error() + "; " + o.Remedy(),
				Cause:       objstore.FaultCode(o.Err),
				MayBeIntact: true,
			})
		}
		if o.IsPersistent() {
			all[index[tp]].MayBeIntact = false
		}
		all[index[tp]].Objects++
		if o.Segment.ID == (cluster.SegmentID{}) {
			all[index[tp]].Metadata = true
		}
	}
	return all
}

// countUnrepairableObjects counts the bad objects that need an operator.
func (r *Reporter) countUnrepairableObjects() (objects int) {
	for _, o := range r.Parts.Remote.BadObjects() {
		if o.IsPersistent() {
			objects++
		}
	}
	return objects
}

func describeDamagedObjects(d report.DamagedObjects) finding.Finding {
	f := finding.Finding{Code: report.CodeBadObject, Text: d.Error}
	if d.MayBeIntact {
		f.Text = "the last read of an object failed, but it may be intact: " + f.Text
	}
	if d.Objects == 2 {
		f.Text += " (and 1 more object)"
	} else if d.Objects > 2 {
		f.Text += fmt.Sprintf(" (and %d more objects)", d.Objects-1)
	}
	return f
}

// isWorseDamage compares what two brokers know of one partition. Failed reads must not hide a proven fault.
func isWorseDamage(d, than report.DamagedObjects) bool {
	if d.MayBeIntact != than.MayBeIntact {
		return than.MayBeIntact
	}
	return d.Objects > than.Objects
}

// partitionKey names a partition in reports.
type partitionKey struct {
	topic     string
	partition int32
}

// mergeDamagedObjects adds each partition's damaged objects to the report once. A replica's row already lists what its
// own broker found. What other brokers found is added to the partition's row, or to the warnings if there is no such
// row.
func mergeDamagedObjects(
	status *report.Tier, answers map[cluster.BrokerID]report.Tier, isTopicHidden func(topic string) bool,
) {
	status.Damage = nil
	index, shown := map[partitionKey]int{}, map[partitionKey]bool{}
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		own := map[partitionKey]bool{}
		for _, d := range answers[id].Damage {
			at := partitionKey{d.Topic, d.Partition}
			own[at] = true
			if i, ok := index[at]; ok && isWorseDamage(d, status.Damage[i]) {
				status.Damage[i] = d
			} else if !ok && (d.Topic == "" || !isTopicHidden(d.Topic)) {
				index[at], status.Damage = len(status.Damage), append(status.Damage, d)
			}
		}
		for _, row := range answers[id].Partitions {
			if at := (partitionKey{row.Topic, row.Partition}); own[at] {
				shown[at] = true
			}
		}
	}
	for i := range status.Partitions {
		row := &status.Partitions[i]
		at := partitionKey{row.Topic, row.Partition}
		if j, ok := index[at]; ok && !shown[at] {
			row.LastErrorFindings = appendDistinct(row.LastErrorFindings, describeDamagedObjects(status.Damage[j]))
			shown[at] = true
		}
	}
	for _, d := range status.Damage {
		if !shown[partitionKey{d.Topic, d.Partition}] {
			warn(&status.Store, describeDamagedObjects(d))
		}
	}
}
