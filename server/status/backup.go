package status

import (
	"maps"
	"slices"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/tiering/backup"
)

// backupStatus sums up the data that is not yet backed up in the object store.
func (r *Reporter) backupStatus(
	q Query, rows []report.TierPartition, answers map[cluster.BrokerID]report.Tier,
) *report.Backup {
	if r.Broker.Store.Attached || q.img.AttachedLocation() != "" {
		return nil // nothing is backed up
	}
	b := &report.Backup{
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
		if why := backup.UnboundedUploadLagReason(r.topicConfig(t)); why != "" {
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
