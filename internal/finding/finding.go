// Package finding describes a fault in fields, and decides how much of it a caller sees.
//
// Free text, such as an error of a disk or a store, can name any topic. So only callers that
// may describe all topics get it. Nothing searches a text for names.
//
// One fault of the object store fails uploads, deletions and backups alike. Their findings then have the same Cause,
// by which a report prints the store's error once.
package finding

import (
	"cmp"
	"slices"
	"strings"
)

// Code is the kind of a finding. Scripts rely on it. It is a readable hyphenated phrase, because it is shown instead of
// the text to callers that may not see the text.
type Code string

// Finding is one thing that an operator should know.
type Finding struct {
	Code   Code     `json:"code"`
	Topics []string `json:"topics,omitempty"`
	Text   string   `json:"text"`
	// Subcode tells apart findings that share a Code, which scripts rely on.
	Subcode Code `json:"subcode,omitempty"`
	// Cause is the code of the fault whose error Text quotes, and Brief is Text with SeeStoreError in place of that error.
	// Both are empty if the fault has no code.
	Cause Code   `json:"cause,omitempty"`
	Brief string `json:"brief,omitempty"`
	// Fixed says that Text cannot name a topic, so every caller may read it.
	Fixed bool `json:"-"`
}

// SeeStoreError stands for the object store's error in a text below the headline that has it.
const SeeStoreError = "see the store's error above"

// OfCause returns a finding whose whole text is the error of the fault with the given code.
func OfCause(cause Code, text string) Finding {
	return Finding{Code: cause, Text: text, Cause: cause, Brief: SeeStoreError}
}

// SpecificCode returns the Subcode, or else the Code.
func (f Finding) SpecificCode() Code { return cmp.Or(f.Subcode, f.Code) }

// Within returns f with words before and after its text.
func (f Finding) Within(before, after string) Finding {
	f.Text = before + f.Text + after
	if f.Cause != "" {
		f.Brief = before + f.Brief + after
	}
	return f
}

// TextBelow returns the text to print below a headline that shows the errors of the given causes.
func (f Finding) TextBelow(shown ...Code) string {
	if f.Cause != "" && slices.Contains(shown, f.Cause) {
		return f.Brief
	}
	return f.Text
}

// Texts returns the text of each finding.
func Texts(all []Finding) []string {
	texts := make([]string, len(all))
	for i, f := range all {
		texts[i] = f.Text
	}
	return texts
}

// Filter reports whether a topic is hidden from a caller. It is nil for a caller that may
// describe all topics.
type Filter func(topic string) bool

// Redact returns a finding as the caller may see it.
func (fi Filter) Redact(f Finding) Finding {
	if fi == nil {
		return f
	}
	f.Topics = slices.DeleteFunc(slices.Clone(f.Topics), fi)
	if f.Fixed {
		return f
	}
	f.Cause, f.Brief = "", ""
	f.Text = strings.ReplaceAll(string(f.SpecificCode()), "-", " ")
	if len(f.Topics) > 0 {
		f.Text += ": " + strings.Join(f.Topics, ", ")
	}
	f.Text += " (details need Describe on all topics)"
	return f
}

// RedactAll redacts each finding, and merges adjacent findings that become identical.
func (fi Filter) RedactAll(all []Finding) (shown []Finding) {
	for _, f := range all {
		shown = append(shown, fi.Redact(f))
	}
	return slices.CompactFunc(shown, func(a, b Finding) bool { return a.Text == b.Text })
}

// RedactText returns free text as the caller may see it. An empty text stays empty.
func (fi Filter) RedactText(code Code, text string) string {
	if text == "" {
		return ""
	}
	return fi.Redact(Finding{Code: code, Text: text}).Text
}
