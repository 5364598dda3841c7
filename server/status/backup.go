package status

import (
	"maps"
	"slices"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/tiering/archive"
)

// backupStatus sums up the data that is not yet backed up in the object store.
func (r *Reporter) backupStatus(
	q Query, rows []report.TierPartition, answers map[cluster.BrokerID]report.Tier,
) *report.Backup {
	if r.Broker.Store.Attached || q.img.AttachedLocation() != "" {
		return nil // nothing is backed up
	}
	b := &report.Backup{
		Held:         heldRecords(rows),
		NotCovered:   []report.UncoveredTopic{},
		Waived:       r.Broker.Static["log.remote.copy.max.lag.ms"] == "-1",
		StoreIsLocal: !r.Broker.Store.Explicit || r.Broker.Store.URL == "mem:",
	}
	for _, row := range rows {
		b.UnsavedRecords, b.UnsavedSeconds = b.UnsavedRecords+row.UnsavedRecords, max(b.UnsavedSeconds, row.UnsavedSeconds)
		if t, ok := q.img.Topic(row.Topic); ok && int(row.Partition) < len(t.Partitions) &&
			nonLeaderNote(t.Partitions[row.Partition], row.ReportedBy) != "" {
			b.UnknownPartitions++
		}
	}
	for t := range q.img.Topics() {
		if cluster.IsCoordinatorTopic(t.Name) || !q.includesTopic(t) {
			continue
		}
		if why := archive.UnboundedUploadLagReason(r.TopicConfig(t)); why != "" {
			b.NotCovered = append(b.NotCovered, report.UncoveredTopic{Topic: t.Name, Reason: why})
		} else if !cluster.IsInternalTopic(t.Name) {
			b.Waived = false
		}
	}
	var failures brokerErrors
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		if one := answers[id].Backup; one != nil {
			failures.add(id, one.MetadataFindings...)
		}
	}
	b.MetadataFindings = failures.findings()
	return b
}

// heldRecords sums up the records that open transactions keep from the store. It returns nil if there are none.
func heldRecords(rows []report.TierPartition) *report.HeldRecords {
	var oldest *report.TierPartition
	var records int64
	var partitions int
	for i := range rows {
		row := &rows[i]
		if row.OpenTransaction == nil || row.Journaled || recordsFrom(row, row.OpenTransaction.StartOffset) == 0 {
			continue
		}
		records += recordsFrom(row, row.OpenTransaction.StartOffset)
		partitions++
		if oldest == nil || row.OpenTransaction.AgeSeconds > oldest.OpenTransaction.AgeSeconds {
			oldest = row
		}
	}
	if oldest == nil {
		return nil
	}
	return &report.HeldRecords{
		Records:         records,
		Topic:           oldest.Topic,
		Partition:       oldest.Partition,
		ProducerID:      oldest.OpenTransaction.ProducerID,
		OtherPartitions: partitions - 1,
	}
}

// recordsFrom counts a partition's unsaved records from an offset on.
func recordsFrom(row *report.TierPartition, from cluster.Offset) int64 {
	return int64(max(0, row.LogEndOffset-max(from, row.RemoteEndOffset, row.LogStartOffset)))
}
