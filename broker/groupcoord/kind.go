package groupcoord

import (
	"bytes"
	"iter"
	"slices"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
)

// groupKinds lists all kinds of groups. If a log has records of several kinds for one group id, the first listed wins.
var groupKinds = []groupKind{consumerKind, shareKind, streamsKind, classicKind}

// kindOf returns the kind of the groups of a type.
func kindOf(typ group.Type) groupKind {
	return groupKinds[slices.IndexFunc(groupKinds, func(k groupKind) bool { return k.typ == typ })]
}

// groupKind describes how one type of group (classic, consumer, share or Streams) is stored and loaded. The shared code
// for offsets, deletion, expiry, listing, timers and metrics depends only on groupKind and liveGroup.
type groupKind struct {
	typ  group.Type
	view group.ViewKind
	// head is the type of the group's main metadata record, of which each group has exactly one. The retention of
	// offsets counts from its timestamp: see group.OffsetExpired.
	head group.RecordType
	// member is the type of the records that store members. A group with no record of this type is idle.
	member group.RecordType
	// load rebuilds a group from its records. It may keep their bytes, but not the slice.
	load func(g *Groups, now time.Time, id string, records []group.Record) (liveGroup, error)

	// multiRecord is true if a group is stored in several records; see Schema.SetBytes. The fields below are set only
	// then.
	multiRecord  bool
	protocolType string
	// checkFetch returns an error unless the member may fetch its group's offsets. If it is nil, every member may. It
	// runs on the caller's goroutine, so it must read group state only through r.
	checkFetch func(k groupKind, g *Groups, r coordruntime.Reader, id string, req group.OffsetFetchRequest) error
}

// liveGroup is the interface common to all in-memory groups. Handlers of protocol-specific requests type-assert it to
// the concrete group type.
type liveGroup interface {
	group.OffsetRules
	Listing() group.Listing
	// Idle reports whether the group's whole state is stored, so that it can be evicted from memory.
	Idle() bool
	// Deadline returns when Tick must next be called, or zero if no timer is running.
	Deadline() time.Time
	Tick(now time.Time) group.Effects
	// Commit validates an offset commit and returns its reply and offset records. It writes no other type of record.
	Commit(now time.Time, req group.CommitRequest) group.Effects
	// Delete returns tombstones for the group's records, except its offsets. The group
	// takes no more events. Errors: those of CheckDelete.
	Delete(now time.Time) (group.Effects, error)
	// Expires reports whether the group is deleted once it has neither members nor offsets.
	Expires() bool
}

// list yields the stored groups of this kind, each listed as if it had no members.
func (k groupKind) list(r coordruntime.Reader) iter.Seq2[group.Listing, error] {
	if !k.multiRecord {
		return listClassic(r)
	}
	return func(yield func(group.Listing, error) bool) {
		for id, err := range storedGroupIDs(r, k.view) {
			if !yield(group.Listing{GroupID: id, ProtocolType: k.protocolType, State: group.Empty, Type: k.typ}, err) {
				return
			}
		}
	}
}

// readGroupMetadataRecord returns a group's main metadata record; false if the group is not of this kind.
func (k groupKind) readGroupMetadataRecord(r coordruntime.Reader, id string) (coordruntime.Entry, bool, error) {
	return r.Get(group.RecordKey{Type: k.head, Group: id}.ViewKey())
}

// readGroupRecords returns a group's records; none if the group is not of this kind.
func (k groupKind) readGroupRecords(r coordruntime.Reader, id string) ([]group.Record, error) {
	head, ok, err := k.readGroupMetadataRecord(r, id)
	if err != nil || !ok {
		return nil, err
	}
	if !k.multiRecord {
		return []group.Record{{Key: head.Key, Value: head.Value}}, nil
	}
	var records []group.Record
	for e, err := range r.Scan(group.ViewPrefix(k.view, id)) {
		if err != nil {
			return nil, err
		}
		records = append(records, cloneRecord(e))
	}
	return records, nil
}

// cloneRecord copies a scanned view entry, whose bytes are valid only until the scan advances.
func cloneRecord(e coordruntime.Entry) group.Record {
	return group.Record{Key: bytes.Clone(e.Key), Value: bytes.Clone(e.Value)}
}
