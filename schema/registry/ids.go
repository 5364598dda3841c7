package registry

import (
	"errors"
	"math"

	"strandline/internal/cluster"
)

// reservedIDsAhead is the minimum number of schema ids reserved in advance. That many schemas can be registered while
// the object store is unavailable.
const reservedIDsAhead = ReservedIDsMax / 2

// ReservedIDsMax is the number of ids that a new reservation covers. A recovery skips as many.
const ReservedIDsMax = cluster.SchemaIDGap

// ErrReservationNotStored means that a registration must wait until the latest id reservation is in the object store.
var ErrReservationNotStored = errors.New("the object store does not have the reservation of schema ids yet")

// IDContext holds the facts from outside the registry's log that prevent the reuse of a schema id if the log has lost
// its tail.
type IDContext struct {
	// LastID is the highest schema id that the cluster's metadata records. It outlives an
	// unclean election and an older log directory, but not the loss of the cluster.
	LastID int
	Tiered bool
	// Stored is the end offset of the uploaded records.
	Stored cluster.Offset
	// LocalStart is the first offset on the leader's disk. Local records never expire, so it is above 0 only if the log
	// was resumed from the object store, in which case records just before it may have been lost.
	LocalStart cluster.Offset
}

// idAllocator hands out schema ids. With an object store, it uses only ids whose reservation is stored (R3).
type idAllocator struct {
	next         int
	reservations []idReservation // with rising offsets
	skippedAt    cluster.Offset  // offset of the last reservation that skipped ids
}

type idReservation struct {
	offset cluster.Offset
	limit  int
}

func (i *idAllocator) reserve(offset cluster.Offset, r Record) {
	i.reservations = append(i.reservations, idReservation{offset, r.Limit})
	if r.First > 0 {
		i.next, i.skippedAt = max(i.next, r.First), offset
	}
}

// reservedLimit returns the upper limit of the schema ids reserved by records before the given offset.
func (i *idAllocator) reservedLimit(below cluster.Offset) (limit int) {
	for _, r := range i.reservations {
		if r.offset < below {
			limit = max(limit, r.limit)
		}
	}
	return limit
}

// unlistedIDsMax is how many ids above its highest listed one a source may have used, and then deleted permanently.
const unlistedIDsMax = 1000

// skipAfter returns the record that keeps new schemas from the ids that an import's source may have used. It returns
// nil if those are already skipped, or if too few ids would remain.
func (i *idAllocator) skipAfter(sourceLastID int, t IDContext) *Record {
	first := sourceLastID + unlistedIDsMax + 1
	if sourceLastID <= 0 || sourceLastID > math.MaxInt32-ReservedIDsMax || first <= i.next {
		return nil
	}
	if t.LocalStart > i.skippedAt { // allocate will take this record for the skip that R3 needs
		first = max(first, i.reservedLimit(math.MaxInt64))
	}
	return &Record{Kind: kindReserve, First: first, Limit: first + ReservedIDsMax}
}

// allocate returns an id for a new schema: requestedID if set, or else the next free id. If ids must be reserved first,
// it instead returns the reservation record to append.
func (i *idAllocator) allocate(requestedID int, t IDContext) (id int, reserveRecord *Record, err error) {
	reserved := i.reservedLimit(math.MaxInt64)
	if t.LocalStart > i.skippedAt {
		next := max(i.next, reserved)
		return 0, &Record{Kind: kindReserve, First: next, Limit: next + ReservedIDsMax}, nil
	}
	if id = requestedID; id == 0 {
		id = max(i.next, t.LastID+1)
	}
	switch {
	case id > math.MaxInt32:
		return 0, nil, Errorf(CodeNotPermitted, "No schema id is left: an import has used the highest one")
	case !t.Tiered:
	case id+reservedIDsAhead >= reserved:
		return 0, &Record{Kind: kindReserve, Limit: id + ReservedIDsMax}, nil
	case id >= i.reservedLimit(t.Stored):
		return 0, nil, ErrReservationNotStored
	}
	return id, nil, nil
}
