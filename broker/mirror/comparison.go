package mirror

import (
	"cmp"
	"errors"
	"iter"
	"slices"

	"strandline/internal/cluster"
)

// maxTrackedRecords bounds the memory of one comparison.
const maxTrackedRecords = 2_000_000

// ErrTooManyDifferences means that the two logs are compacted too differently to be compared.
var ErrTooManyDifferences = errors.New("more than two million records are in only one of the logs")

// Records yields a log's records in order, or ends with an error.
type Records = iter.Seq2[Fingerprint, error]

// Comparison is the result of CompareLogs.
type Comparison struct {
	// Shared says that both logs hold an equal record at some offset.
	Shared bool
	// Different is the first offset at which the logs hold different records, or NoOffset.
	Different cluster.Offset
	// Unmatched is the offset of the newest record that one log lacks although compaction would keep it, or NoOffset.
	// The logs may change while they are read, so the caller must confirm it.
	Unmatched cluster.Offset
}

// CompareLogs compares our records, which lie below end, with the source's from the same offset on (M4).
//
// Either side may have compacted its log. So one log may lack a marker, a tombstone, an aborted record, and a record
// whose key has a later committed record. A compacted topic may also lack a record without a key. The source is read
// past end only to find such later records.
//
// Our log may also lack any record below erasedEnd, unless the topic is compacted. An erasure may run meanwhile, so
// erasedEnd is called after the read that has shown a record to be missing.
func CompareLogs(
	ours, theirs Records, end cluster.Offset, compacted bool, erasedEnd func() cluster.Offset,
) (Comparison, error) {
	nextOurs, stopOurs := iter.Pull2(ours)
	defer stopOurs()
	nextTheirs, stopTheirs := iter.Pull2(theirs)
	defer stopTheirs()

	result := Comparison{Different: cluster.NoOffset, Unmatched: cluster.NoOffset}
	u := unmatchedRecords{
		compacted: compacted,
		byKey:     map[keyHash][]cluster.Offset{},
		undecided: map[cluster.ProducerID][]keyAt{},
	}
	our, ourErr, haveOurs := nextOurs()
	their, theirErr, haveTheirs := nextTheirs()
	for {
		switch err := cmp.Or(ourErr, theirErr); {
		case err != nil:
			// A failed read ends its sequence early. Test for it first, or the unread records would count as missing from
			// that log.
			return result, err
		case u.tracked > maxTrackedRecords:
			return result, ErrTooManyDifferences
		case !haveOurs && (!haveTheirs || (their.Offset >= end && len(u.byKey) == 0)):
			result.Unmatched = u.newest()
			return result, nil
		case !haveTheirs || (haveOurs && our.Offset < their.Offset):
			u.add(our, true)
			our, ourErr, haveOurs = nextOurs()
		case !haveOurs || their.Offset < our.Offset:
			u.add(their, their.Offset < end && (compacted || their.Offset >= erasedEnd()))
			their, theirErr, haveTheirs = nextTheirs()
		case our != their:
			result.Different = our.Offset
			return result, nil
		default:
			result.Shared = true
			u.add(our, false)
			our, ourErr, haveOurs = nextOurs()
			their, theirErr, haveTheirs = nextTheirs()
		}
	}
}

// unmatchedRecords holds the records that one log lacks, until a later record explains why.
type unmatchedRecords struct {
	compacted bool
	byKey     map[keyHash][]cluster.Offset   // in rising order
	undecided map[cluster.ProducerID][]keyAt // the records of open transactions whose keys were in byKey
	tracked   int                            // the entries of both
}

type keyAt struct {
	key    keyHash
	offset cluster.Offset
}

// add takes the next record of either log. lacking says that the other log does not have it.
func (u *unmatchedRecords) add(r Fingerprint, lacking bool) {
	if r.kind == commitMarker || r.kind == abortMarker {
		for _, record := range u.undecided[r.txn] {
			u.decide(record, r.kind == commitMarker)
		}
		u.tracked -= len(u.undecided[r.txn])
		delete(u.undecided, r.txn)
		return
	}
	if lacking && (r.kind == keyedValue || (r.kind == keyless && !u.compacted)) {
		u.byKey[r.key] = append(u.byKey[r.key], r.Offset)
		u.tracked++
	}
	switch {
	case len(u.byKey[r.key]) == 0:
	case r.txn == cluster.NoProducerID:
		u.decide(keyAt{r.key, r.Offset}, true)
	default:
		// Wait for the marker. An aborted record replaces nothing, so it cannot explain why an earlier record of its key is
		// gone.
		u.undecided[r.txn] = append(u.undecided[r.txn], keyAt{r.key, r.Offset})
		u.tracked++
	}
}

// decide forgets the earlier records of a committed record's key, or an aborted record itself.
func (u *unmatchedRecords) decide(r keyAt, committed bool) {
	offsets := u.byKey[r.key]
	u.tracked -= len(offsets)
	switch i, found := slices.BinarySearch(offsets, r.offset); {
	case committed:
		offsets = offsets[i:]
	case found:
		copy(offsets[1:], offsets[:i]) // records are decided oldest first, so few precede this one
		offsets = offsets[1:]
	}
	u.tracked += len(offsets)
	u.byKey[r.key] = offsets
	if len(offsets) == 0 {
		delete(u.byKey, r.key)
	}
}

func (u *unmatchedRecords) newest() cluster.Offset {
	newest := cluster.NoOffset
	for _, offsets := range u.byKey {
		newest = max(newest, offsets[len(offsets)-1])
	}
	return newest
}
