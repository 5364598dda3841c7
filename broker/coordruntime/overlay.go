package coordruntime

import (
	"bytes"
	"slices"

	"strandline/internal/cluster"
)

// overlay holds the leader's pending records that are not yet in the view. It also keeps each key's older versions, to
// restore them if an append fails. Its size is at most Limits.InFlightBytes plus one batch.
//
// Most records reach the view before they are read, so versions are indexed lazily.
// unindexed holds the newest versions, which the next read adds to latest.
type overlay struct {
	latest    map[string]*keyVersion
	unindexed []*keyVersion
	// layers groups the versions by record batch, oldest first. The last layer belongs to the batch being built.
	layers [][]*keyVersion

	slab  []keyVersion  // preallocated versions
	keys  []byte        // preallocated bytes for view keys
	spare []*keyVersion // a slice to reuse for the next layer
}

// keyVersion is one uncommitted record of a key, linked to that key's older and newer ones.
type keyVersion struct {
	key          string // "" until the version is indexed
	entry        Entry  // Value nil: a tombstone
	older, newer *keyVersion
	indexed      bool
}

// How many versions and key bytes are preallocated at a time, and the capacity of the largest layer slice that is
// reused.
const (
	preallocatedKeyVersions = 32
	preallocatedKeyBytes    = 2 << 10
	reusedLayerMax          = 512
)

func newOverlay() *overlay {
	return &overlay{latest: map[string]*keyVersion{}, layers: make([][]*keyVersion, 1)}
}

// get returns the newest version of a key, which may be a tombstone.
func (o *overlay) get(viewKey []byte) (Entry, bool) {
	o.indexVersions()
	if v := o.latest[string(viewKey)]; v != nil {
		return v.entry, true
	}
	return Entry{}, false
}

// entriesWithPrefix returns the newest versions of the keys with a prefix, starting at from,
// tombstones included, in the order of keys.
func (o *overlay) entriesWithPrefix(prefix, from []byte) []Entry {
	o.indexVersions()
	var found []Entry
	for _, v := range o.latest {
		if bytes.HasPrefix(v.entry.ViewKey, prefix) && bytes.Compare(v.entry.ViewKey, from) >= 0 {
			found = append(found, v.entry)
		}
	}
	slices.SortFunc(found, func(a, b Entry) int { return bytes.Compare(a.ViewKey, b.ViewKey) })
	return found
}

// indexVersions adds the unindexed versions to latest, so that reads find them.
func (o *overlay) indexVersions() {
	for i, v := range o.unindexed {
		o.unindexed[i] = nil
		v.indexed, v.key = true, string(v.entry.ViewKey)
		if v.older = o.latest[v.key]; v.older != nil {
			v.older.newer = v
		}
		o.latest[v.key] = v
	}
	o.unindexed = o.unindexed[:0]
}

// push adds a record to the batch being built. If the schema rejects the record's key, the overlay is unchanged.
func (o *overlay) push(schema Schema, r Record, timestamp int64) error {
	if cap(o.keys)-len(o.keys) < len(r.Key)+8 {
		o.keys = make([]byte, 0, max(preallocatedKeyBytes, 2*len(r.Key)))
	}
	at := len(o.keys)
	keys, err := schema.AppendViewKey(o.keys, r.Key)
	if err != nil {
		return err
	}
	o.keys = keys
	if len(o.slab) == 0 {
		o.slab = make([]keyVersion, preallocatedKeyVersions)
	}
	v := &o.slab[0]
	o.slab = o.slab[1:]
	v.entry = Entry{
		ViewKey:   keys[at:len(keys):len(keys)],
		Key:       r.Key,
		Value:     r.Value,
		Offset:    cluster.NoOffset,
		Timestamp: timestamp,
	}
	o.unindexed = append(o.unindexed, v)
	top := len(o.layers) - 1
	o.layers[top] = append(o.layers[top], v)
	return nil
}

// rollbackPoint returns the number of records in the batch being built, which can be passed to rollback.
func (o *overlay) rollbackPoint() int { return len(o.layers[len(o.layers)-1]) }

// rollback removes all but the first keepRecords records of the batch being built.
func (o *overlay) rollback(keepRecords int) {
	top := len(o.layers) - 1
	o.removeVersions(o.layers[top][keepRecords:])
	o.layers[top] = o.layers[top][:keepRecords]
}

// sealLayer closes the batch being built after recordCount records. The remaining records start the next batch.
func (o *overlay) sealLayer(recordCount int) {
	top := len(o.layers) - 1
	filled := o.layers[top]
	o.layers[top] = filled[:recordCount:recordCount]
	o.layers = append(o.layers, append(o.spare, filled[recordCount:]...))
	o.spare = nil
}

// assignOffsets gives consecutive log offsets, starting at base, to the records of the batch that was closed last.
func (o *overlay) assignOffsets(base cluster.Offset) {
	for i, v := range o.layers[len(o.layers)-2] {
		v.entry.Offset = base + cluster.Offset(i)
	}
}

// dropFailedLayer removes the records of the batch that was closed last, after its append has failed.
func (o *overlay) dropFailedLayer() {
	n := len(o.layers) - 2
	o.removeVersions(o.layers[n])
	o.layers = slices.Delete(o.layers, n, n+1)
}

// removeVersions removes versions from the overlay, newest first.
func (o *overlay) removeVersions(versions []*keyVersion) {
	o.indexVersions()
	for _, v := range slices.Backward(versions) {
		o.unlink(v)
	}
}

// dropOldestLayer removes the records of the oldest batch, once the view has applied that batch.
func (o *overlay) dropOldestLayer() {
	late := 0
	for _, v := range o.layers[0] {
		if v.indexed {
			o.unlink(v)
		} else {
			late++
		}
	}
	// The oldest layer's unindexed versions are at the front of the list.
	clear(o.unindexed[:late])
	if late == len(o.unindexed) {
		o.unindexed = o.unindexed[:0]
	} else {
		o.unindexed = o.unindexed[late:]
	}
	clear(o.layers[0])
	if cap(o.layers[0]) <= reusedLayerMax {
		o.spare = o.layers[0][:0]
	}
	o.layers = slices.Delete(o.layers, 0, 1)
}

func (o *overlay) unlink(v *keyVersion) {
	if v.older != nil {
		v.older.newer = v.newer
	}
	switch {
	case v.newer != nil:
		v.newer.older = v.older
	case v.older != nil:
		o.latest[v.key] = v.older
	default:
		delete(o.latest, v.key)
	}
}
