package keyindex

import (
	"fmt"
	"slices"

	"strandline/metadata/store"
)

const (
	// removalKeysMax is how many keys a BeginKeyRemoval holds in memory.
	forgetMax = 1 << 16
	hashBytes = 16
)

// BeginKeyRemoval collects the keys whose tombstones a rewrite drops, and removes them from
// the index once the rewrite has committed (K4). Keys that exceed its memory spill
// into lists in the database. It may be abandoned at any time: the next KeyRemoval
// that spills deletes the abandoned lists unread.
type Forgetting struct {
	p      *Partition
	hashes []hash
	parked uint32
}

// BeginKeyRemoval begins to collect keys. A partition has one BeginKeyRemoval at a time.
func (p *Partition) Forgetting() *Forgetting { return &Forgetting{p: p} }

// Key adds a key whose latest record is a dropped tombstone.
func (f *Forgetting) Key(key []byte) error {
	f.hashes = append(f.hashes, f.p.meta.secret.sum(key))
	if len(f.hashes) < forgetMax {
		return nil
	}
	b := f.p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	if f.parked == 0 {
		b.DeleteRange(store.KeyIndexParked(f.p.meta.id))
	}
	b.Set(store.KeyIndexParkedKey(f.p.meta.id, f.parked), f.drain())
	f.parked++
	return b.Commit(store.NoSync)
}

// drain returns the buffered hashes as a sorted list and empties the buffer.
func (f *Forgetting) drain() []byte {
	slices.SortFunc(f.hashes, hash.compare)
	list := make([]byte, 0, len(f.hashes)*hashBytes)
	for _, h := range f.hashes {
		list = h.append(list)
	}
	f.hashes = f.hashes[:0]
	return list
}

// Commit removes the keys. Call it after the rewrite has committed, and before the
// index is fed again.
func (f *Forgetting) Commit() error {
	for ; f.parked > 0; f.parked-- {
		at := store.KeyIndexParkedKey(f.p.meta.id, f.parked-1)
		list, _, err := f.p.db.Get(at)
		if err != nil {
			return err
		}
		if len(list) != forgetMax*hashBytes {
			return fmt.Errorf("%w: a list of keys to forget", ErrCorrupt)
		}
		if err := f.p.forget(list, at); err != nil {
			return err
		}
	}
	return f.p.forget(f.drain(), nil)
}

// forget deletes the keys in a list of hashes, and the list itself if it was spilled.
func (p *Partition) forget(list, parkedAt []byte) error {
	if len(list) == 0 {
		return nil
	}
	b := p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	var key []byte
	for h := range slices.Chunk(list, hashBytes) {
		key = store.AppendKeyIndexEntryKey(key[:0], p.meta.id, h)
		b.Delete(key)
	}
	if parkedAt != nil {
		b.Delete(parkedAt)
	}
	m := p.meta
	m.keys = max(0, m.keys-int64(len(list)/hashBytes))
	b.Set(store.KeyIndexMetaKey(p.tp), m.encode())
	if err := b.Commit(store.NoSync); err != nil {
		return err
	}
	p.meta = m
	return nil
}
