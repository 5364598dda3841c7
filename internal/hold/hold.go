// Package hold is the one answer to "why does this work wait?". Whatever pauses uploads, retention or eviction returns
// a *Hold, and nil if the work may go on. The status commands, the console and the log print it.
//
// A topic's cluster.RecoveryHold is stored in the metadata, and is one of the causes of a Hold.
package hold

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"strandline/internal/finding"
)

// Work is something that a Hold pauses. Scripts rely on the values.
type Work string

// The kinds of Work.
const (
	Writes     Work = "writes"
	Uploads    Work = "uploads"
	Retention  Work = "retention" // the deletion of expired records
	Compaction Work = "compaction"
	Eviction   Work = "eviction" // the removal of local copies of uploaded segments
	Deletion   Work = "deletion" // the removal of unneeded objects from the store
	Backup     Work = "backup"   // the copy of the metadata to the object store
)

// The codes that several packages read.
const (
	StoreFails   finding.Code = "store-fails"         // an outage of the object store
	AwaitsResume finding.Code = "topics-await-resume" // a recovery or a restore, until `tier resume`

	AwaitsRepair      finding.Code = "object-awaits-repair"
	ObjectUnconfirmed finding.Code = "object-is-not-confirmed"
	StoresDiffer      finding.Code = "stores-differ"
	UploadsDisabled   finding.Code = "uploads-are-disabled"
	TransactionOpen   finding.Code = "transaction-is-open"
	BrokerKeepsMore   finding.Code = "another-broker-keeps-more"
)

// Hold says which work is paused, why, and what ends the pause. It does not change once it is returned.
type Hold struct {
	// Code is the kind of hold. Programs read it, and never the texts.
	Code   finding.Code `json:"code"`
	Pauses []Work       `json:"pauses"`
	// Reason is a clause that can follow "because". It is the only text that may name a topic.
	Reason string `json:"reason"`
	// ReasonCause and BriefReason are to Reason what a finding's Cause and Brief are to its Text.
	ReasonCause finding.Code `json:"reasonCause,omitempty"`
	BriefReason string       `json:"briefReason,omitempty"`
	// Remedy says what ends the hold: what the operator must do, or when it ends by itself. It deletes nothing.
	Remedy string `json:"remedy"`
	// Override is a way to end the hold although its cause lasts, with the price. Most holds have none.
	Override string `json:"override,omitempty"`
	// Cause is what errors.Is finds through Err. It may be nil.
	Cause error `json:"-"`
}

// Stops reports whether h pauses the work. A nil Hold pauses nothing.
func (h *Hold) Stops(work Work) bool { return h != nil && slices.Contains(h.Pauses, work) }

// String returns the whole hold in words, without a final full stop.
func (h *Hold) String() string {
	text := h.subject() + " paused, because " + h.Reason + "; " + h.Remedy
	if h.Override != "" {
		text += "; " + h.Override
	}
	return text
}

// Because returns a copy of h whose reason is the finding.
func (h *Hold) Because(reason finding.Finding) *Hold {
	h = new(*h)
	h.Reason = reason.Text
	h.ReasonCause = reason.Cause
	h.BriefReason = reason.Brief
	return h
}

// Below returns h as it is printed below a headline that shows the errors of the given causes.
func (h *Hold) Below(shown ...finding.Code) *Hold {
	reason := finding.Finding{Text: h.Reason, Cause: h.ReasonCause, Brief: h.BriefReason}
	return h.Because(finding.Finding{Text: reason.TextBelow(shown...)})
}

// Finding returns the whole hold as a finding with the hold's code. Its cause is the error that the reason quotes, or
// else the hold itself.
func (h *Hold) Finding() finding.Finding {
	if h.ReasonCause == "" {
		return finding.OfCause(h.Code, h.String())
	}
	return finding.Finding{Code: h.Code, Text: h.String(), Cause: h.ReasonCause, Brief: h.Below(h.ReasonCause).String()}
}

// subject returns the paused work with its verb, as in "uploads and retention are".
func (h *Hold) subject() string {
	var text strings.Builder
	for i, work := range h.Pauses {
		if i > 0 && i == len(h.Pauses)-1 {
			text.WriteString(" and ")
		} else if i > 0 {
			text.WriteString(", ")
		}
		text.WriteString(string(work))
	}
	if len(h.Pauses) > 1 || h.Stops(Writes) || h.Stops(Uploads) {
		return text.String() + " are"
	}
	return text.String() + " is"
}

// Err returns h as an error, or nil for a nil Hold. Hold itself is no error, so that a nil *Hold cannot become an
// error that is not nil.
func (h *Hold) Err() error {
	if h == nil {
		return nil
	}
	return heldError{h}
}

type heldError struct{ hold *Hold }

func (e heldError) Error() string { return e.hold.String() }
func (e heldError) Unwrap() error { return e.hold.Cause }

// Of returns the Hold whose Err is in err's chain, or nil.
func Of(err error) *Hold {
	held, _ := errors.AsType[heldError](err)
	return held.hold
}

// Distinct returns the first Hold of each Code, in the given order. It leaves out nil.
func Distinct(all ...*Hold) (kept []*Hold) {
	for _, h := range all {
		if h != nil && !slices.ContainsFunc(kept, func(k *Hold) bool { return k.Code == h.Code }) {
			kept = append(kept, h)
		}
	}
	return kept
}

// Compare orders holds for a reader: a failing store, then whatever else pauses uploads, then the rest. The later ones
// often end with the earlier ones.
func Compare(a, b *Hold) int {
	return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Code, b.Code))
}

func (h *Hold) rank() int {
	switch {
	case h.Code == StoreFails:
		return 0
	case h.Stops(Uploads):
		return 1
	}
	return 2
}
