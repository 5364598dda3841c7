package consume

import (
	"context"

	ops "strandline/admin/consume"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/keyhash"
	"strandline/metadata/config"
)

// A search says how much it must read if that is at least so many offsets, or so many bytes in the store.
const muchOffsets, muchBytes = 100_000, 32 << 20

// searchAmount is what a search must read.
type searchAmount struct {
	offsets int64
	stored  report.StoredRemainder // zero if the brokers do not tell
	// lacksIndex says that the search is for whole keys, and that a key index is or may be missing.
	lacksIndex bool
}

// planSearch lets the key index rule out offsets, and says how much remains if that is much.
func (f *consumeFlags) planSearch(ctx context.Context, topic string, spans map[int32]offsetSpan) {
	if f.searcher == nil {
		return
	}
	all := offsetsToRead(f.otherTimes, spans, nil)
	amount := searchAmount{offsets: all}
	if f.searchIn == "exact" && f.group == "" {
		amount.stored = f.findOtherKeys(ctx, topic, spans)
		amount.offsets = offsetsToRead(f.otherTimes, spans, nil)
		nothingKnown := amount.stored.Bytes == 0 && amount.offsets == all
		amount.lacksIndex = nothingKnown || amount.stored.UnindexedBytes > 0
	} else {
		amount.stored = f.storedBytes(ctx, topic, spans)
	}
	if note := amount.note(); note != "" && ctx.Err() == nil {
		f.Notef("note: %s", note)
	}
}

// storedBytes asks how much of the spans is in the store. It waits only briefly, because the search needs no answer.
func (f *consumeFlags) storedBytes(
	ctx context.Context, topic string, spans map[int32]offsetSpan,
) report.StoredRemainder {
	ctx, cancel := context.WithTimeout(ctx, f.WaitNoticeDelay()/2)
	defer cancel()
	_, stored := ops.Survey{Flags: f.Flags, Topic: topic}.OtherKeys(ctx, rangesOf(spans), f.otherTimes, keyhash.Probe{})
	if ctx.Err() != nil {
		return report.StoredRemainder{}
	}
	return stored
}

// note returns "" for a small amount.
func (a searchAmount) note() string {
	if a.offsets < muchOffsets && a.stored.Bytes < muchBytes {
		return ""
	}
	note := "the search reads up to " + output.Pluralize(a.offsets, "record")
	if a.stored.Bytes > 0 {
		note += "; those in the object store take about " + output.SizeText(a.stored.Bytes)
	}
	if a.lacksIndex {
		note += "; a search for a key can skip only objects that were uploaded with " + config.KeyIndexKey + "=true"
	}
	return note
}
