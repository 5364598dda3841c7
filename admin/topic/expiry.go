package topic

import (
	"context"
	"fmt"
	"net/url"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/metadata/config"
)

// Expiry is what a lower retention would delete of the present records.
type Expiry struct {
	report.Deleted
	// MissingPartitions counts the partitions that Deleted leaves out.
	MissingPartitions int `json:"missingPartitions,omitempty"`
	// Unknown says why some partitions are left out, or all.
	Unknown string `json:"error,omitempty"`
}

// lowersRetention reports whether a change lets retention delete more. It is false if the change also turns the tier
// off, which deletes by other rules.
func (s Settings) lowersRetention(change Change) bool {
	before := s.layers()
	after, valid := s.layersAfter(change)
	endsTier := config.EffectiveTopic(before).Tiered && !config.EffectiveTopic(after).Tiered
	return len(s) > 0 && valid && !endsTier &&
		config.EffectiveRetention(before).DeletesSooner(config.EffectiveRetention(after))
}

// PreviewExpiry asks the leaders what retention would delete after a change. It returns nil unless the change lowers
// the retention.
func (s Settings) PreviewExpiry(ctx context.Context, c *client.Flags, name string, change Change) *Expiry {
	set, err := parseKeyValuePairs(change.Set)
	if err != nil || !s.lowersRetention(change) {
		return nil
	}
	query := url.Values{"topic": {name}, "reset": change.Reset}
	for key, value := range set {
		query.Add("set", key+"="+*value)
	}
	answer, err := askUntilFinished(ctx, c, report.ExpiryPath+"?"+query.Encode(), c.Timeout,
		func(answer report.Expiry) bool { return answer.Unfinished })
	if err != nil {
		return &Expiry{Unknown: client.ExplainError(err)}
	}
	e := &Expiry{Deleted: answer.Deleted, MissingPartitions: answer.MissingPartitions}
	if e.MissingPartitions > 0 {
		e.Unknown = gapReason(answer.Progress)
	}
	return e
}

// Known is false if no figure could be read, or only that some partitions lose nothing.
func (e *Expiry) Known() bool { return e.Unknown == "" || e.Offsets > 0 }

// Text returns whole sentences.
func (e *Expiry) Text() string {
	switch {
	case !e.Known():
		return "How much retention would delete is unknown: " + e.Unknown + "."
	case e.Offsets == 0:
		return "Retention would delete nothing now."
	}
	amount := units.Bytes(e.Bytes)
	if e.UntilMs != 0 {
		amount += ", with records up to " + TimeText(e.UntilMs)
	}
	if e.Unknown != "" {
		amount = "at least " + amount
	}
	text := "Retention would delete " + amount + "."
	if e.SparedBytes > 0 {
		text += " Of that, " + units.Bytes(e.SparedBytes) + " stays for up to a day, because of a recent write or upload."
	}
	if e.Unknown != "" {
		text += fmt.Sprintf(" The figures leave out %s: %s.",
			output.Pluralize(int64(e.MissingPartitions), "partition"), e.Unknown)
	}
	return text
}
