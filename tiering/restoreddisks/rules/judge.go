package rules

import (
	"fmt"

	"strandline/metadata/image"
)

// CauseClaimRecordRemoved names the step that an operator takes after restoring disks.
const CauseClaimRecordRemoved = "remote-claim.json was removed"

// CauseOlderMetadata is what a lone broker's log directories show after a restore of its metadata.
const CauseOlderMetadata = "metadata.log.dir is older than the logs"

// Finding is the answer of the check. The zero value means that the disks were not restored.
type Finding struct {
	Number uint32 // for request.MarkRestore
	Cause  string
}

// Restored reports whether the disks were restored.
func (f Finding) Restored() bool { return f.Number > 0 }

// Claim is what the store shows of this broker's last run.
type Claim struct {
	// OwnStore is set if this cluster owns the store, and Exists if this broker has a claim there.
	OwnStore, Exists bool
	// Released is set if that run gave its claim up when it stopped.
	Released bool
	// ByDiskCopy is set if that run never used this disk.
	ByDiskCopy bool
	// Metadata is how far the metadata had got at the last renewal. Release 0.7 leaves it out.
	Metadata image.HistoryPoint
}

// Question is something that the shell must find out. Each costs more requests than the one before.
type Question int

const (
	// NoQuestion means that the evidence is enough.
	NoQuestion Question = iota
	// ClaimIsAhead asks whether the quorum lacks the command that the claim names.
	ClaimIsAhead
	// SnapshotIsAhead asks the same of the store's latest snapshot. The shell also sets Evidence.Snapshot.
	SnapshotIsAhead
	// UploadIsAhead asks whether a partition has an upload at its end that the catalog never knew.
	UploadIsAhead
)

// Evidence is what one attempt has found out so far.
type Evidence struct {
	Claim Claim
	// RecordRemoved is set if an operator has removed remote-claim.json.
	RecordRemoved bool
	// WritesJournal is set if the cluster writes a journal.
	WritesJournal bool
	// Local is how far this node's metadata has got, and Snapshot how far that in the store's snapshot had.
	Local, Snapshot image.HistoryPoint
	Answers         map[Question]bool
}

// Judge returns the next Question. With NoQuestion it returns the finding.
func Judge(e Evidence) (Finding, Question) {
	claimed := e.Claim.Metadata
	restoreIsKnown := claimed.Index > 0 && claimed.Restores < e.Local.Restores
	if !e.Claim.OwnStore || restoreIsKnown {
		return Finding{}, NoQuestion
	}
	if e.Claim.Exists && claimed.Index == 0 && e.RecordRemoved {
		return Finding{e.Local.Restores + 1, CauseClaimRecordRemoved}, NoQuestion
	}
	for _, q := range e.questions() {
		ahead, answered := e.Answers[q]
		if !answered {
			return Finding{}, q
		}
		if ahead {
			return e.findingOf(q), NoQuestion
		}
	}
	// The journal takes records without any change of the metadata. So only the operator can tell that the store has
	// records from after a backup of the running brokers.
	if e.WritesJournal && e.RecordRemoved && e.Claim.Exists && !e.claimIsExact() {
		return Finding{e.Local.Restores + 1, CauseClaimRecordRemoved}, NoQuestion
	}
	return Finding{}, NoQuestion
}

// claimIsExact reports whether nothing can have been lost after the claim's last renewal. That holds if the broker
// released the claim, or if one controller has been active ever since.
func (e Evidence) claimIsExact() bool {
	sameController := e.Local.EpochSum != 0 && e.Local.EpochSum == e.Claim.Metadata.EpochSum
	return e.Claim.Released || sameController
}

// questions returns what must be ruled out before the disks count as current.
func (e Evidence) questions() []Question {
	if e.claimIsExact() {
		return []Question{ClaimIsAhead}
	}
	// The claim lacks what happened after its last renewal.
	return []Question{ClaimIsAhead, SnapshotIsAhead, UploadIsAhead}
}

func (e Evidence) findingOf(q Question) Finding {
	switch q {
	case ClaimIsAhead:
		return lostCommand("this broker's claim", e.Claim.Metadata)
	case SnapshotIsAhead:
		return lostCommand("the store's snapshot", e.Snapshot)
	default:
		return Finding{e.Local.Restores + 1, "the store has an upload that the metadata lacks"}
	}
}

func lostCommand(source string, p image.HistoryPoint) Finding {
	cause := fmt.Sprintf("%s names a change at metadata index %d that the cluster lacks", source, p.Index)
	return Finding{p.Restores + 1, cause}
}

// Attempt is the result of asking the store once.
type Attempt struct {
	Finding Finding
	Failed  bool
	// MetadataIsOlder is set if the log directories have shown a restore at this start.
	MetadataIsOlder bool
	// Saved is the number of the restore that an earlier start has found, and Recorded that in the metadata.
	Saved, Recorded uint32
}

// Conclude returns the answer of the check, or false if another attempt is needed. An earlier start's finding counts
// whatever the store shows now, because a repair may have erased its cause.
func Conclude(a Attempt) (_ Finding, final bool) {
	switch {
	case a.Finding.Restored():
		return a.Finding, true
	case a.MetadataIsOlder:
		return Finding{max(a.Saved, a.Recorded+1), CauseOlderMetadata}, true
	case a.Saved > a.Recorded:
		return Finding{a.Saved, "an earlier start has found that"}, true
	}
	return Finding{}, !a.Failed
}
