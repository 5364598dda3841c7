package status

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/broker/partition"
	"strandline/broker/replicas"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/tiering/archive"
	"strandline/tiering/backup"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
)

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
	r.addLocalJournal(&status)
	cache := r.Parts.Cache.Stats()
	status.Cache = report.Cache{Bytes: cache.Bytes, LimitBytes: cache.LimitBytes}
	status.ReadBackBytes = r.Parts.ReadBackBytes()
	sweeping := r.Parts.Sweeper.Status().LastErrors
	uploads := map[cluster.TopicPartition]archive.PartitionStatus{}
	for _, u := range r.Parts.Archiver.Status() {
		uploads[u.Partition] = u
	}
	now := r.Now()
	bad := map[partitionKey]finding.Finding{}
	status.Damage = r.localDamagedObjects(topic)
	for _, d := range status.Damage {
		bad[partitionKey{d.Topic, d.Partition}] = describeDamagedObjects(d)
	}
	if _, err := r.Parts.Backup.FailingFor(); err != nil {
		status.Backup = &report.Backup{MetadataFindings: []finding.Finding{r.updated(location.Describe(err))}}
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
			Reads:            readsOf(&s),
			RemoteBytes:      summary.LiveBytes,
			RemotePlainBytes: summary.LiveSegmentBytes,
			RemoteSegments:   summary.LiveCount,
			PendingSegments:  s.PendingSegments,
			PendingBytes:     s.PendingBytes,
			OpenTransaction:  r.describeOldestOpenTransaction(&s),
			TierCompaction:   r.tierCompaction(&s, p.Settings()),
		}
		if e := r.Parts.Flusher.UnsavedRecords(&s); e.Records > 0 {
			t.Unsaved = report.Unsaved{UnsavedRecords: e.Records, UnsavedSeconds: max(0, now.Sub(e.Since).Seconds())}
		}
		_, _, t.Journaled = r.Parts.Journal.Saved(&s)
		var uploadError finding.Finding
		if u, ok := uploads[s.Partition]; ok {
			uploadError = r.updated(u.LastError)
			if !u.OldestPending.IsZero() && u.PendingSegments > 0 {
				t.OldestPendingSeconds = max(0, now.Sub(u.OldestPending).Seconds())
			}
		}
		if err := p.CheckWritable(); err != nil {
			uploadError = location.Describe(err)
		}
		if topic, ok := r.Meta.Image().TopicByID(s.Partition.Topic); ok {
			t.Attachment = r.describeAttachment(topic, s.Partition, now)
		}
		if o, err := r.Replicas.DescribeReplica(s.Partition); err == nil && t.Attachment == nil {
			// use the same counts as the report row
			o.Status.PendingSegments, o.Status.HeldSegments = s.PendingSegments, s.HeldSegments
			o.SealsBy = r.sealDeadline(&o)
			_, waiting := r.Parts.CopyLimit.State()
			t.Upload = predictUpload(o, uploadError.Text != "" || !store.OK, waiting > 0, now)
			if reason := tailReason(&o, &store); reason != "" {
				t.Tails = []report.Tail{{Broker: r.Self, Reason: reason}}
			}
		}
		sweepError := r.updated(sweeping[s.Partition])
		t.LastErrorFindings = appendDistinct(nil, uploadError, sweepError, bad[partitionKey{t.Topic, t.Partition}])
		status.Partitions = append(status.Partitions, t)
	}
	slices.SortFunc(status.Partitions, func(a, b report.TierPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	var undeleted []undeletedTopic
	for _, d := range r.Meta.Catalog().DeletedTopics() {
		if why, waits := sweeping[cluster.TopicPartition{Topic: d.Topic, Partition: -1}]; waits {
			why = r.updated(why)
			undeleted = append(undeleted, undeletedTopic{d.Name, why})
			status.DeletionErrors = append(status.DeletionErrors, d.Name+": "+why.Text)
		}
	}
	status.Undeleted = groupByFault(undeleted)
	deriveTexts(&status)
	return status
}

// undeletedTopic is a deleted topic whose objects remain.
type undeletedTopic struct {
	name string
	why  finding.Finding
}

// groupByFault returns one finding for the topics that wait for the same fault of the store, and one for each other
// topic.
func groupByFault(topics []undeletedTopic) (groups []finding.Finding) {
	for _, t := range topics {
		at := slices.IndexFunc(groups, func(g finding.Finding) bool {
			return g.Cause != "" && g.Cause == t.why.Cause && g.Code == t.why.Code
		})
		if at < 0 {
			at = len(groups)
			groups = append(groups, t.why)
		}
		groups[at].Topics = append(groups[at].Topics, t.name)
	}
	for i, g := range groups {
		groups[i] = g.Within(strings.Join(g.Topics, ", ")+": ", "")
		groups[i].Code = report.CodeDeletionFails
	}
	return groups
}

// describeStore adds to the state of the store what else keeps this broker from using it.
func (r *Reporter) describeStore(store archive.StoreStatus) report.Store {
	described := report.Store{
		OK:                store.OK,
		URL:               r.Broker.Store.URL,
		Attached:          r.Broker.Store.Attached,
		LastErrorFindings: appendDistinct(nil, store.LastError),
		Checksum:          store.Checksum,
		RecoveryWindowMs:  r.recoveryWindowMs(),
	}
	warn(&described, asStoreWarnings(store.Warnings...)...)
	warn(&described, r.Parts.Sweeper.Warnings()...)
	warn(&described, asStoreWarnings(findingsOf(report.CodeAttachmentWaits, r.growthWarnings()...)...)...)
	if !described.Attached {
		text := backup.CredentialsWarning(r.Meta.Image(), *r.Broker)
		warn(&described, asStoreWarnings(finding.Finding{Code: report.CodeCredentialsLeftOut, Text: text})...)
	}
	if warning := r.Parts.Compressor.Warning(); warning != "" {
		text := fmt.Sprintf("broker %d: %s", r.Self, warning)
		warn(&described, asStoreWarnings(finding.Finding{Code: report.CodeCompressionSkipped, Text: text})...)
	}
	if err := r.Parts.Bundles.DeletionError(); err != nil {
		warn(&described, objstore.DescribeInContext(report.CodeBundleDeletionFails, err))
	}
	if err := r.Parts.Ownership.RenewalFailure(); err != nil {
		addRenewalFailure(&described, r.updated(location.Describe(err)))
	}
	if err := r.Parts.Guard.Problem(); err != nil {
		addGuardProblem(&described, location.Describe(err))
	}
	return described
}

// addRenewalFailure makes a failed renewal the store's error, or a warning if the store has another. The archiver's
// state ignores that failure, because uploads continue.
func addRenewalFailure(s *report.Store, failure finding.Finding) {
	switch {
	case s.OK, len(s.LastErrorFindings) == 0:
		s.OK = false
		s.LastErrorFindings = []finding.Finding{failure}
	case s.LastErrorFindings[0].Code != failure.Code:
		warn(s, failure)
	}
}

// addGuardProblem puts the problem before the store's other errors, and drops those with its cause.
func addGuardProblem(s *report.Store, problem finding.Finding) {
	others := slices.DeleteFunc(s.LastErrorFindings, func(f finding.Finding) bool {
		followsFromProblem := problem.Code == location.CodeUnmounted
		return followsFromProblem || f.Cause == problem.Cause
	})
	s.OK = false
	s.LastErrorFindings = slices.Insert(others, 0, problem)
}

// tailReason says why a replica that should have a whole log has none, or returns "". Replicas copy their logs one at a
// time, so most have no failure of their own while the store hangs.
func tailReason(o *replicas.ReplicaReport, store *archive.StoreStatus) string {
	awaitsCopy := o.Settings.KeepsWholeLogs && !o.Status.WholeLog && o.Status.ReadsNeedStore
	switch err := o.StaysTail; {
	case errors.Is(err, partition.ErrRemote), errors.Is(err, partition.ErrRemoteTimeout):
		return "the store cannot be read: " + location.Describe(err).Text
	case err != nil:
		return err.Error()
	case awaitsCopy && !store.OK && store.LastError.Text != "":
		return "the store cannot be used: " + store.LastError.Text
	}
	return ""
}
