package keyindex

import (
	"fmt"
	"slices"

	"strandline/metadata/store"
)

const (
	// removalKeysMax is how many keys a KeyRemoval holds in memory.
	removalKeysMax = 1 << 16
	hashBytes      = 16
)

// KeyRemoval collects the keys whose tombstones a rewrite drops, and removes them from the index once the rewrite has
// committed (K4). Keys that do not fit in memory are spilled to the database. An abandoned KeyRemoval needs no cleanup:
// the next KeyRemoval that spills deletes the leftover keys.
type KeyRemoval struct {
	p            *Partition
	hashes       []hash
	spilledLists uint32
}

// BeginKeyRemoval starts collecting keys to remove from the index. A partition may have only one KeyRemoval at a time.
func (p *Partition) BeginKeyRemoval() *KeyRemoval { return &KeyRemoval{p: p} }

// AddKey adds a key whose latest record is a dropped tombstone.
func (k *KeyRemoval) AddKey(key []byte) error {
	k.hashes = append(k.hashes, k.p.meta.secret.sum(key))
	if len(k.hashes) < removalKeysMax {
		return nil
	}
	b := k.p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	if k.spilledLists == 0 {
		b.DeleteRange(store.KeyIndexPendingDeleteRange(k.p.meta.id))
	}
	b.Set(store.KeyIndexPendingDeleteKey(k.p.meta.id, k.spilledLists), k.drainHashes())
	k.spilledLists++
	return b.Commit(store.NoSync)
}

// drainHashes returns the buffered hashes as a sorted list and empties the buffer.
func (k *KeyRemoval) drainHashes() []byte {
	slices.SortFunc(k.hashes, hash.compare)
	list := make([]byte, 0, len(k.hashes)*hashBytes)
	for _, h := range k.hashes {
		list = h.append(list)
	}
	k.hashes = k.hashes[:0]
	return list
}

// Commit removes the keys. Call it after the rewrite has committed, and before the
// index is fed again.
func (k *KeyRemoval) Commit() error {
	for ; k.spilledLists > 0; k.spilledLists-- {
		at := store.KeyIndexPendingDeleteKey(k.p.meta.id, k.spilledLists-1)
		list, _, err := k.p.db.Get(at)
		if err != nil {
			return err
		}
		if len(list) != removalKeysMax*hashBytes {
			return fmt.Errorf("%w: a list of keys to forget", ErrCorrupt)
		}
		if err := k.p.deleteKeys(list, at); err != nil {
			return err
		}
	}
	return k.p.deleteKeys(k.drainHashes(), nil)
}

// deleteKeys deletes the keys in a list of hashes, and the list itself if it was spilled.
func (p *Partition) deleteKeys(hashes, spilledListKey []byte) error {
	if len(hashes) == 0 {
		return nil
	}
	b := p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	var key []byte
	for h := range slices.Chunk(hashes, hashBytes) {
		key = store.AppendKeyIndexEntryKey(key[:0], p.meta.id, h)
		b.Delete(key)
	}
	if spilledListKey != nil {
		b.Delete(spilledListKey)
	}
	m := p.meta
	m.keys = max(0, m.keys-int64(len(hashes)/hashBytes))
	b.Set(store.KeyIndexMetaKey(p.tp), m.encode())
	if err := b.Commit(store.NoSync); err != nil {
		return err
	}
	p.meta = m
	return nil
}
