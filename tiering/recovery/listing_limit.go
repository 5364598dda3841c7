package recovery

import (
	"slices"
	"sync"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// listingLimit bounds the objects that parallel listings hold. A partition's size is known only at its end, so the
// oldest listing never waits. Otherwise all could wait for each other.
type listingLimit struct {
	mu       sync.Mutex
	released sync.Cond
	free     int
	open     []*partitionListing // the oldest first
}

func newListingLimit(objectsMax int) *listingLimit {
	m := &listingLimit{free: objectsMax}
	m.released.L = &m.mu
	return m
}

// add appends an object to a listing, once there is room.
func (m *listingLimit) add(l *partitionListing, o objstore.Info) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l.sizes.Len() == 0 {
		m.open = append(m.open, l)
	}
	for m.free <= 0 && m.open[0] != l {
		m.released.Wait()
	}
	m.free--
	l.sizes.Set(o.Key, o.Bytes)
}

// release empties a listing. Every listing must be released, also after an error.
func (m *listingLimit) release(l *partitionListing) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.open = slices.DeleteFunc(m.open, func(other *partitionListing) bool { return other == l })
	m.free += l.sizes.Len()
	l.sizes = manifest.Sizes{}
	m.released.Broadcast()
}
