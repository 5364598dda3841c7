package doctor

import (
	"cmp"
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/internal/hold"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
)

const (
	checkStoreRemedy = "`strandline tier check --config FILE` on a broker's machine tests the store with that broker's settings."
	retriedRemedy    = "Mend what the error names, and the brokers try again by themselves. " + checkStoreRemedy
	deletionRemedy   = "Mend what the error names, and the brokers try again by themselves. " +
		"If the store refuses the deletion, allow it, and look for an object lock or a retention policy."
	journalCostNote   = " With the journal, every record also passes through a short-lived object under journal/."
	failedReadRemedy  = "Mend what the error names. `strandline tier verify` then shows whether the objects are intact."
	unreachableRemedy = "Check that the store runs, and that the brokers reach it through DNS, firewalls and proxies. " +
		"They try again by themselves, and their disks fill meanwhile."
)

// tierRemedies has the remedy for each of tierKinds. An entry of faultRemedies, or a hold's own remedy, comes first.
var tierRemedies = map[finding.Code]string{
	objstore.CodeExpires: "Remove the rule's expiration, or limit the rule to other prefixes. " +
		"Then run `strandline tier flush` and `strandline tier verify`.",
	report.CodeBadObject: "A replica that still has the records uploads them again. " +
		"Otherwise put the object back from a copy of the bucket, or from an earlier version. " +
		"Then run `strandline tier flush` and `strandline tier verify`.",
	codeBackupFails: "Mend what the error names. `strandline tier flush` then saves them at once.",
	report.CodeNeedsRecovery: "Take the step that this finding names. " +
		"Check the topics' retention before `strandline tier resume`, after which retention deletes again.",
	report.CodeStoresDiffer: "Give every broker the same remote.store.url and remote.store.endpoint. " +
		"A folder must be one volume that all of them mount.",
	report.CodeJournalBehind: "Mend what the reason names, and the journal catches up by itself. " +
		"It needs room in the store, and a link that carries every record twice.",
	report.CodeJournalDeletionFails: deletionRemedy,
	codeTieringPaused:               retriedRemedy,
	codePartitionFails:              retriedRemedy,
	codeTransactionHolds: "`strandline txn list` names the producer: make it commit or abort. " +
		"If `strandline txn find-hanging` lists the transaction, only `strandline txn abort` ends it. " +
		"In a mirror topic, only the source can end it, so begin with `strandline txn find-hanging -b SOURCE`.",
	codeCompactionFails: retriedRemedy,
	codeErasureOverdue: "End what compaction waits for. " +
		"If it only runs too slowly, raise log.cleaner.threads or log.cleaner.io.max.bytes.per.second.",
	report.CodeStaysTail: "Mend what the reason names, and the replica copies its whole log from the store by itself. " +
		"If the topic should keep only tails, give it a limit in local.retention.bytes.",
	report.CodeAttachmentWaits: "Check that the source cluster still uploads, and that the brokers can read remote.attach.url. " +
		"If the source has deleted or replaced the topic, attach it again with `strandline tier attach`.",
	report.CodeCredentialsLeftOut: "Give every broker's file the same remote.backup.credentials.enable, " +
		"and upgrade the brokers that do not report it.",
	report.CodeWindowDiffers:     "Give every node the longest window, with `strandline cluster config set remote.recovery.window.ms=WINDOW`.",
	objstore.CodeDirectoryBucket: "Create a general purpose bucket, and name it in remote.store.url.",
	objstore.CodeArchives: "Set remote.store.storage.class to a class with immediate reads. " +
		"Restore the archived objects with the store's own tools.",
	objstore.CodeUnconditional: "Use a store with conditional writes. " +
		"Otherwise give each cluster its own prefix, never start a copy of a broker's disks beside it, " +
		"and accept the risk with `--ignore no-conditional-writes`.",
	objstore.CodeNoChecksum: "Use an https:// endpoint with remote.store.checksum=auto, or set that key to none to accept the risk.",
	objstore.CodeKeepsVersions: "Add a lifecycle rule that expires noncurrent versions and delete markers. " +
		"The brokers cannot see such a rule, so if the bucket already has one, use `--ignore bucket-keeps-versions`." + journalCostNote,
	objstore.CodeSoftDelete:        "Switch soft delete off, or accept its cost with `--ignore bucket-has-soft-delete`." + journalCostNote,
	report.CodeDeletionFails:       deletionRemedy,
	report.CodeBundleDeletionFails: deletionRemedy,
	objstore.CodePartsRemain: "Allow the brokers to list and abort multipart uploads, " +
		"or add a lifecycle rule that aborts incomplete ones.",
	report.CodeCompressionSkipped: "As the reason says, upgrade every node, add processors, or make room in remote.cache.dir. " +
		"The objects are sound, and only cost more.",
	report.CodeStoreWarning: "Follow the warning's advice. " + checkStoreRemedy,
}

// faultRemedies has the remedies for faults of the whole store, whatever work they fail.
var faultRemedies = map[finding.Code]string{
	objstore.CodeEncryptionKey: "Enable the encryption key, and allow the brokers' credentials to use it. " + checkStoreRemedy,
	objstore.CodeAccess: "Give the brokers valid keys or a role, with any right that the error names. " +
		`"Permissions" in docs/object-stores.md lists all. ` + checkStoreRemedy,
	objstore.CodeNoBucket:    "Create the bucket, or correct the store's URL on every node.",
	objstore.CodeThrottled:   "Raise the store's limit of requests, or reduce its other load. The brokers try again by themselves.",
	objstore.CodeUnavailable: unreachableRemedy,
	objstore.CodeStalled:     unreachableRemedy,
	objstore.CodeFull: "Raise the bucket's quota, or grow the folder's volume. Do not delete objects by hand. " +
		"Deleted records can stay in the store for the recovery window. " +
		"`strandline cluster config set remote.recovery.window.ms=0` frees their space, but then no deletion can be undone.",
	location.CodeOtherOwner: "If another cluster has taken this one's place, stop this one. " +
		"If this one replaces a lost cluster, run `strandline tier recover`. " +
		"Otherwise give it a prefix of its own in remote.store.url.",
}

// holdCauses has the findings from which a hold may follow.
var holdCauses = map[finding.Code][]finding.Code{
	hold.AwaitsRepair:      {report.CodeBadObject},
	hold.ObjectUnconfirmed: {codeNoBucket, report.CodeStoresDiffer, codeStoreFails, report.CodeBadObject},
	hold.StoresDiffer:      {report.CodeStoresDiffer},
	hold.UploadsDisabled:   {codeNoTopicBackup},
	hold.TransactionOpen:   {codeTransactionHolds},
	hold.BrokerKeepsMore:   {report.CodeRetentionDiffers},

	location.CodeRetentionAwaits:         {codeNoBucket, codeStoreFails},
	location.CodeUntieredRetentionAwaits: {codeNoBucket, codeStoreFails},
	location.CodeEvictionAwaits:          {codeNoBucket, codeStoreFails},
	location.CodeUploadsAwait:            {codeNoBucket, codeStoreFails},
}

// holdRemedy prefers the remedy of the hold's cause, because the hold's own may only say where to look that up.
func holdRemedy(h hold.Hold) string {
	remedy := faultRemedies[h.ReasonCause]
	if causes := holdCauses[h.Code]; len(causes) == 1 {
		remedy = tierRemedies[causes[0]]
	}
	if remedy == "" && h.Remedy != "" {
		return hold.Sentences(h.Remedy)
	}
	return remedy
}

// unusableStoreRemedy is for a node that has a StoreError or a Recovery.
func unusableStoreRemedy(n report.Node) string {
	fault := n.StoreErrorCode
	if n.StoreError == "" {
		fault = n.RecoveryCode
	}
	if remedy := faultRemedies[fault]; remedy != "" {
		return remedy
	}
	at := slices.IndexFunc(n.Holds, func(h report.Hold) bool {
		if fault == "" { // the error of differing stores has no code
			return h.Code == hold.StoresDiffer
		}
		return h.Code != hold.StoreFails && (h.Code == fault || h.ReasonCause == fault)
	})
	switch {
	case at >= 0:
		return cmp.Or(holdRemedy(n.Holds[at].Hold), retriedRemedy)
	case n.StoreError == "":
		return tierRemedies[report.CodeNeedsRecovery]
	}
	return retriedRemedy
}

// addRemedy appends a remedy, unless the finding has it.
func (f *Finding) addRemedy(remedy string) {
	if !strings.Contains(f.Remedy, remedy) {
		f.Remedy = strings.TrimSpace(f.Remedy + " " + remedy)
	}
}
