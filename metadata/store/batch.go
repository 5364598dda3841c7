package store

import (
	"errors"
	"fmt"
	"iter"

	"github.com/cockroachdb/pebble/v2"
)

// Durability selects whether a commit waits for a sync.
type Durability bool

const (
	// Sync waits until the batch, with all before it, survives a power loss.
	Sync Durability = true
	// NoSync does not wait for a sync. A crash before a later sync may lose the batch.
	NoSync Durability = false
)

// WriteBatch is a list of changes that are committed atomically. It is for one
// goroutine, and must be Closed.
type WriteBatch struct {
	db    *DB
	batch any // see engine; nil once closed
	err   error
}

// Batch is a WriteBatch that is also a Reader: reads see the DB with the batch's uncommitted changes applied. It uses
// more memory and time than a plain WriteBatch.
type Batch struct{ *WriteBatch }

// NewBatch returns an empty batch that can be read.
func (d *DB) NewBatch() *Batch { return &Batch{d.newBatch(true)} }

// NewWriteBatch returns an empty batch that cannot be read.
func (d *DB) NewWriteBatch() *WriteBatch { return d.newBatch(false) }

func (d *DB) newBatch(indexed bool) *WriteBatch {
	if !d.gate.enter() {
		return &WriteBatch{db: d, err: ErrClosed}
	}
	if indexed {
		return &WriteBatch{db: d, batch: pebbleDB(d).NewIndexedBatch()}
	}
	return &WriteBatch{db: d, batch: pebbleDB(d).NewBatch()}
}

// Bytes is the size of the changes so far.
//
//go:noinline
func (b *WriteBatch) Bytes() int {
	if b.batch == nil {
		return 0
	}
	return pebbleBatch(b).Len()
}

// Set stores value under key. It copies both slices.
func (b *WriteBatch) Set(key, value []byte) {
	if b.err == nil {
		b.err = pebbleBatch(b).Set(key, value, nil)
	}
}

// Delete removes a key; it need not exist.
func (b *WriteBatch) Delete(key []byte) {
	if b.err == nil {
		b.err = pebbleBatch(b).Delete(key, nil)
	}
}

// DeleteRange removes every key of a range.
func (b *WriteBatch) DeleteRange(r Range) {
	if b.err == nil {
		b.err = pebbleBatch(b).DeleteRange(r.Lower, r.Upper, nil)
	}
}

// Get implements Reader, as do Scan and Last.
func (b *Batch) Get(key []byte) ([]byte, bool, error) {
	if b.err != nil {
		return nil, false, b.err
	}
	return get(b.db.dir, pebbleBatch(b.WriteBatch), key)
}

//go:noinline
func (b *Batch) Scan(r Range) iter.Seq2[Entry, error] {
	if b.err != nil {
		return func(yield func(Entry, error) bool) { yield(Entry{}, b.err) }
	}
	return scan(b.db, pebbleBatch(b.WriteBatch), r)
}

func (b *Batch) Last(r Range) (Entry, bool, error) {
	if b.err != nil {
		return Entry{}, false, b.err
	}
	return last(b.db.dir, pebbleBatch(b.WriteBatch), r)
}

// Commit applies the changes atomically. If an earlier Set or Delete failed, it returns that error and changes nothing.
// If Pebble itself fails, Commit calls Config.Fatal and does not return.
func (b *WriteBatch) Commit(durability Durability) error {
	if b.err != nil {
		return b.err
	}
	opts := pebble.NoSync
	if durability == Sync {
		opts = pebble.Sync
	}
	if err := pebbleBatch(b).Commit(opts); err != nil {
		return fmt.Errorf("committing to metadata store %s: %w", b.db.dir, err)
	}
	return nil
}

// Close frees the batch and discards uncommitted writes. It is idempotent.
func (b *WriteBatch) Close() error {
	if b.batch == nil {
		return nil
	}
	err := pebbleBatch(b).Close()
	b.batch, b.err = nil, errors.Join(b.err, ErrClosed)
	b.db.gate.leave()
	return err
}
