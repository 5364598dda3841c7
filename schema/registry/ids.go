package registry

import (
	"errors"
	"math"

	"strandline/internal/cluster"
)

// idsAhead is the fewest ids that are reserved beyond the one in use. That many schemas can
// be registered while the store is down.
const idsAhead = 1000

// ErrNotStored means that a registration must wait until the store has the log's last reservation.
var ErrNotStored = errors.New("the object store does not have the reservation of schema ids yet")

// Outside is what the leader knows about schema ids from outside its log, which may have lost its tail.
type Outside struct {
	// LastID is the highest schema id that the cluster's metadata records. It outlives an
	// unclean election and an older log directory, but not the loss of the cluster.
	LastID int
	Tiered bool
	// Stored is the end offset of the uploaded records.
	Stored cluster.Offset
	// LocalStart is the first offset on the leader's disk. Local records never expire, so
	// it is above 0 only where the log has continued from the store. Records may be lost there.
	LocalStart cluster.Offset
}

// ids hands out schema ids. With an object store, it uses only ids whose reservation is stored (R3).
type ids struct {
	next         int
	reservations []reservation  // with rising offsets
	skippedAt    cluster.Offset // offset of the last reservation that skipped ids
}

type reservation struct {
	offset cluster.Offset
	limit  int
}

func (i *ids) reserve(offset cluster.Offset, r Record) {
	i.reservations = append(i.reservations, reservation{offset, r.Limit})
	if r.First > 0 {
		i.next, i.skippedAt = max(i.next, r.First), offset
	}
}

// limit returns the end of the ids that the records below an offset reserve.
func (i *ids) limit(below cluster.Offset) (limit int) {
	for _, r := range i.reservations {
		if r.offset < below {
			limit = max(limit, r.limit)
		}
	}
	return limit
}

// take returns an id for a new schema: want, or else the next one. It returns a record
// instead if that must be in the log first.
func (i *ids) take(want int, t Outside) (id int, first *Record, err error) {
	reserved := i.limit(math.MaxInt64)
	if t.LocalStart > i.skippedAt {
		next := max(i.next, reserved)
		return 0, &Record{Kind: kindReserve, First: next, Limit: next + 2*idsAhead}, nil
	}
	if id = want; id == 0 {
		id = max(i.next, t.LastID+1)
	}
	switch {
	case id > math.MaxInt32:
		return 0, nil, Errorf(CodeNotPermitted, "No schema id is left: an import has used the highest one")
	case !t.Tiered:
	case id+idsAhead >= reserved:
		return 0, &Record{Kind: kindReserve, Limit: id + 2*idsAhead}, nil
	case id >= i.limit(t.Stored):
		return 0, nil, ErrNotStored
	}
	return id, nil, nil
}
