package keyindex

import (
	"math/bits"
	"slices"

	"strandline/internal/background"
	"strandline/internal/cluster"
)

// slot is an entry of the hash table. A record size of 0 marks a free slot.
type slot struct {
	hash   hash
	offset cluster.Offset
	meta   uint64 // bytes << 1 | tombstone
}

const slotBytes = 32

func (s slot) latest() latestRecord { return latestRecord{s.offset, int64(s.meta >> 1), s.meta&1 != 0} }

func newSlot(h hash, l latestRecord) slot {
	return slot{h, l.offset, uint64(l.bytes)<<1 | uint64(boolToInt(l.tombstone))}
}

// table is an in-memory hash table from a key's hash to its latest record. The highest bits of the hash choose the
// slot, so the entries are nearly sorted.
type table struct {
	slots []slot // the length is a power of two plus overflowSlots
	shift int    // hash.hi >> shift is a key's home slot
	used  int
	max   int
	// touched keeps the compiler from removing the loads of prefetch.
	touched uint64
}

const (
	// initialTableSlots is how many slots a table has at first; it grows with its keys.
	initialTableSlots = 1 << 10
	// overflowSlots is the number of extra slots at the end of the table, so that linear probing need not wrap around.
	overflowSlots = 1 << 8
	// slotsPerYield is how many slots are visited between yields of the CPU.
	slotsPerYield = 1 << 12
	// A table grows once tableLoadQuarters/4 of its slots are used.
	tableLoadQuarters = 3
)

// newTable returns a hash table intended for at most maxKeys keys.
func newTable(maxKeys int) *table {
	t := &table{max: maxKeys}
	t.allocate(initialTableSlots)
	return t
}

func (t *table) allocate(slots int) {
	t.slots, t.used = make([]slot, slots+overflowSlots), 0
	t.shift = bits.LeadingZeros64(uint64(slots - 1))
}

// roomFor reports whether the table stays within its size with n more keys.
func (t *table) roomFor(n int) bool { return t.used+n <= t.max }

// prefetch brings the places of the entries into the processor's cache. A large table misses it for nearly every key.
// These loads wait for the memory together, whereas each put would wait alone.
func (t *table) prefetch(entries []slot) {
	var sum uint64
	for i := range entries {
		sum += t.slots[entries[i].hash.hi>>t.shift].meta
	}
	t.touched = sum
}

// put stores s. If the table already had an entry for the same key, put replaces and returns that entry.
func (t *table) put(s slot) (old slot, replaced bool) {
	if t.used >= (len(t.slots)-overflowSlots)*tableLoadQuarters/4 {
		t.grow()
	}
	for {
		for i := int(s.hash.hi >> t.shift); i < len(t.slots); i++ {
			switch at := &t.slots[i]; {
			case at.meta == 0:
				*at = s
				t.used++
				return slot{}, false
			case at.hash == s.hash:
				old, *at = *at, s
				return old, true
			}
		}
		t.grow()
	}
}

func (t *table) grow() {
	small := t.slots
	t.allocate(2 * (len(small) - overflowSlots))
	for i, s := range small {
		if i%slotsPerYield == 0 {
			background.Yield()
		}
		if s.meta != 0 {
			t.put(s)
		}
	}
}

// sorted sorts the entries by hash in place and returns them. Call clear before
// using the table again.
func (t *table) sorted() []slot {
	n := 0
	for j, s := range t.slots {
		if j%slotsPerYield == 0 {
			background.Yield()
		}
		if s.meta == 0 {
			continue
		}
		// Insertion sort is cheap here: an entry is at most its probe distance out of order.
		i := n
		for ; i > 0 && s.hash.compare(t.slots[i-1].hash) < 0; i-- {
			t.slots[i] = t.slots[i-1]
		}
		t.slots[i] = s
		n++
	}
	return t.slots[:n]
}

func (t *table) clear() {
	t.used = 0
	// one batch had more keys than the table is meant for
	if len(t.slots) > 4*t.max+overflowSlots && len(t.slots) > initialTableSlots+overflowSlots {
		t.allocate(initialTableSlots)
		return
	}
	for part := range slices.Chunk(t.slots, slotsPerYield) {
		clear(part)
		background.Yield()
	}
}
