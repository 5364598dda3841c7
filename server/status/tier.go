package status

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/tiering/archive"
	"strandline/tiering/backup"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
)

const codeDeletionFails finding.Code = "deletion-fails"

// localTierStatus is this broker's view of the tier, with a row for each of its replicas.
func (r *Reporter) localTierStatus(topic cluster.TopicID) report.Tier {
	status := report.Tier{
		Partitions: []report.TierPartition{},
		Deleting:   r.deletedTopics(),
		Usage:      r.StoreUsage(),
		ZoneUsage:  r.crossZoneUsage(),
	}
	store := r.storeStatus()
	status.Store = r.describeStore(store)
	cache := r.Parts.Cache.Stats()
	status.Cache = report.Cache{Bytes: cache.Bytes, LimitBytes: cache.LimitBytes}
	status.ReadBackBytes = r.Parts.ReadBackBytes()
	sweeping := r.Parts.Sweeper.Status().LastErrors
	uploads := map[cluster.TopicPartition]archive.PartitionStatus{}
	for _, u := range r.Parts.Archiver.Status() {
		uploads[u.Partition] = u
	}
	now := r.Now()
	bad := map[partitionKey]string{}
	status.Damage = r.localDamagedObjects(topic)
	for _, d := range status.Damage {
		bad[partitionKey{d.Topic, d.Partition}] = damageText(d)
	}
	if _, err := r.Parts.Backup.FailingFor(); err != nil {
		status.Backup = &report.Backup{MetadataError: objstore.Summary(err)}
	}
	for p := range r.Replicas.All() {
		s := p.Status()
		if !s.Tiered || (!topic.IsZero() && topic != s.Partition.Topic) {
			continue
		}
		summary, _ := r.Meta.Catalog().Summary(s.Partition)
		t := report.TierPartition{
			Topic:            s.Topic,
			Partition:        s.Partition.Partition,
			LogStartOffset:   s.LogStartOffset,
			LocalStartOffset: s.LocalLogStartOffset,
			RemoteEndOffset:  s.RemoteEndOffset,
			LogEndOffset:     s.LogEndOffset,
			LocalBytes:       s.LocalBytes,
			ReportedBy:       r.Self,
			RemoteBytes:      summary.LiveBytes,
			RemotePlainBytes: summary.LiveSegmentBytes,
			RemoteSegments:   summary.LiveCount,
			PendingSegments:  s.PendingSegments,
			PendingBytes:     s.PendingBytes,
			OpenTransaction:  r.describeOldestOpenTransaction(&s),
			TierCompaction:   r.tierCompaction(s.Partition, p.Settings()),
		}
		if e := r.Parts.Backup.UnsavedRecords(&s); e.Records > 0 {
			t.Unsaved = report.Unsaved{UnsavedRecords: e.Records, UnsavedSeconds: max(0, now.Sub(e.Since).Seconds())}
		}
		if u, ok := uploads[s.Partition]; ok {
			t.LastError = u.LastError
			if !u.OldestPending.IsZero() && u.PendingSegments > 0 {
				t.OldestPendingSeconds = max(0, now.Sub(u.OldestPending).Seconds())
			}
		}
		if err := p.CheckWritable(); err != nil {
			t.LastError = err.Error()
		}
		if topic, ok := r.Meta.Image().TopicByID(s.Partition.Topic); ok {
			t.Attachment = r.describeAttachment(topic, s.Partition, now)
		}
		if o, err := r.Replicas.DescribeReplica(s.Partition); err == nil && t.Attachment == nil {
			// use the same counts as the report row
			o.Status.PendingSegments, o.Status.HeldSegments = s.PendingSegments, s.HeldSegments
			o.SealsBy = r.sealDeadline(&o)
			_, waiting := r.Parts.CopyLimit.State()
			t.Upload = predictUpload(o, t.LastError != "" || !store.OK, waiting > 0, now)
		}
		t.LastError = joinMessages(joinMessages(t.LastError, sweeping[s.Partition]),
			bad[partitionKey{t.Topic, t.Partition}])
		status.Partitions = append(status.Partitions, t)
	}
	slices.SortFunc(status.Partitions, func(a, b report.TierPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	for _, d := range r.Meta.Catalog().DeletedTopics() {
		deletion := cluster.TopicPartition{Topic: d.Topic, Partition: -1}
		if why := sweeping[deletion]; why != "" {
			status.Undeleted = append(status.Undeleted, finding.Finding{
				Code:   codeDeletionFails,
				Topics: []string{d.Name},
				Text:   d.Name + ": " + why,
			})
		}
	}
	status.DeletionErrors = finding.Texts(status.Undeleted)
	return status
}

// describeStore adds to the state of the store what else keeps this broker from using it.
func (r *Reporter) describeStore(store archive.StoreStatus) report.Store {
	described := report.Store{
		OK:        store.OK,
		URL:       r.Broker.Store.URL,
		Attached:  r.Broker.Store.Attached,
		LastError: store.LastError,
	}
	described.Checksum, described.Warnings = store.Checksum,
		slices.Concat(store.Warnings, r.Parts.Sweeper.Warnings(), r.growthWarnings())
	described.RecoveryWindowMs = r.recoveryWindowMs()
	if warning := backup.CredentialsWarning(r.Meta.Image(), *r.Broker); warning != "" && !described.Attached {
		described.Warnings = append(described.Warnings, warning)
	}
	if warning := r.Parts.Compressor.Warning(); warning != "" {
		described.Warnings = append(described.Warnings, fmt.Sprintf("broker %d: %s", r.Self, warning))
	}
	if err := r.Parts.Bundles.DeletionError(); err != nil {
		described.Warnings = append(described.Warnings, objstore.SummaryInContext(err))
	}
	switch err := r.Parts.Ownership.RenewalFailure(); {
	case err == nil:
	case store.OK, store.LastError == "": // store.OK ignores this failure, because uploads continue
		described.OK, described.LastError = false, err.Error()
	case err.Error() != store.LastError:
		described.Warnings = append(described.Warnings, err.Error())
	}
	if err := r.Parts.Guard.Problem(); errors.Is(err, location.ErrUnmounted) { // the failures above only repeat it
		described.OK, described.LastError = false, err.Error()
	} else if err != nil {
		described.OK, described.LastError = false, joinMessages(err.Error(), described.LastError)
	}
	return described
}

// joinMessages combines two messages, unless the first contains the second. Either may be empty.
func joinMessages(a, b string) string {
	switch {
	case strings.Contains(a, b):
		return a
	case a == "":
		return b
	}
	return a + "; " + b
}
