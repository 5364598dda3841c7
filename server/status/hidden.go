package status

import (
	"slices"

	"strandline/admin/report"
	"strandline/broker/security/authorizer"
	"strandline/internal/finding"
	"strandline/metadata/access"
	"strandline/tiering/verify"
)

// Nodes answer without knowing the caller. The functions here take the free text out of one
// node's answer, before the answers are merged. They change nothing that the answer points to.

// Finding codes for the error fields that several status responses share.
const (
	storeFails     finding.Code = "store-error"
	replicaOffline finding.Code = "replica-is-offline"
	badObject      finding.Code = "object-cannot-be-read"
)

// redactionFilter hides text by the caller's ACLs, not by existing topics, since text may name a deleted topic.
func filterOf(caller authorizer.Rights) finding.Filter {
	if caller.ShowsAll(access.Describe, access.Topic) {
		return nil
	}
	return Query{caller: caller}.hides
}

// redact applies f to a result whose type supports redaction, and returns any other unchanged.
func hideIn(f finding.Filter, result any) any {
	if r, ok := result.(interface{ Hiding(finding.Filter) any }); ok {
		return r.Hiding(f)
	}
	return result
}

// edited returns a copy of a list, with each element changed.
func edited[T any](list []T, change func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		change(&list[i])
	}
	return list
}

func hideInProbed(f finding.Filter, p report.Probed) report.Probed {
	if p.Findings == nil { // a node of an older release sends no findings
		p.Findings = findingsOf("not-ready", p.Reasons...)
	}
	p.Findings, p.Reasons = f.ShowAll(p.Findings), nil
	p.Recovery, p.StoreError = f.Text(needsRecovery, p.Recovery), f.Text(storeFails, p.StoreError)
	p.Full = edited(p.Full, func(text *string) { *text = f.Text(directoryFull, *text) })
	p.Copies = edited(p.Copies, func(c *report.Copy) { c.Error = f.Text(replicaOffline, c.Error) })
	return p
}

func hideInTier(f finding.Filter, t report.Tier) report.Tier {
	if f == nil {
		return t
	}
	if t.Undeleted == nil { // a broker of an older release does not send this field
		t.Undeleted = findingsOf(deletionFails, t.DeletionErrors...)
	}
	t.Undeleted = f.ShowAll(t.Undeleted)
	t.DeletionErrors = finding.Texts(t.Undeleted)
	t.Store.LastError = f.Text(storeFails, t.Store.LastError)
	t.Store.Warnings = finding.Texts(f.ShowAll(findingsOf("store-needs-attention", t.Store.Warnings...)))
	if t.Backup != nil {
		t.Backup = &report.Backup{MetadataError: f.Text("write-fails", t.Backup.MetadataError)}
	}
	t.Damage = edited(t.Damage, func(d *report.Damage) { d.Error = f.Text(badObject, d.Error) })
	t.Partitions = edited(t.Partitions, func(p *report.TierPartition) {
		p.LastError, p.TierCompaction = f.Text("tiering-error", p.LastError), hideInCompaction(f, p.TierCompaction)
	})
	return t
}

func hideInPartition(f finding.Filter, p report.PartitionState) report.PartitionState {
	p.Offline, p.TierCompaction = f.Text(replicaOffline, p.Offline), hideInCompaction(f, p.TierCompaction)
	if p.TierCompaction != nil {
		p.Compaction = p.TierCompaction.Detail
	} else { // the compaction text may end with the cleaner's error
		p.Compaction = f.Text("local", p.Compaction)
	}
	return p
}

func hideInCompaction(f finding.Filter, c *report.TierCompaction) *report.TierCompaction {
	if c == nil {
		return nil
	}
	c = new(*c)
	if c.Detail = f.Text(finding.Code(c.Activity), c.Detail); c.Failure != nil {
		c.Failure = new(*c.Failure)
		c.Failure.Error = f.Text("compaction-error", c.Failure.Error)
	}
	return c
}

func hideInQueue(f finding.Filter, q report.Queue) report.Queue {
	q.DeadLetterError, q.SaveError = f.Text("dead-letters-wait", q.DeadLetterError), f.Text("write-fails", q.SaveError)
	return q
}

func hideInVerification(f finding.Filter, p verify.Progress) verify.Progress {
	p.Error = f.Text("verification-has-stopped", p.Error)
	p.Bad = edited(p.Bad, func(bad *verify.Finding) { bad.Detail = f.Text(badObject, bad.Detail) })
	return p
}
