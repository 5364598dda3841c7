package store

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// The exported types hold Pebble's objects in fields of the type any, and these functions return them. With
// Pebble's types in those fields, each importer would compile Pebble's generic maps again. An inlined
// function would have the same effect.

//go:noinline
func (d *DB) engine() *pebble.DB { return d.db.(*pebble.DB) }

//go:noinline
func (d *DB) tableOptions() sstable.WriterOptions { return d.tables.(sstable.WriterOptions) }

//go:noinline
func (b *WriteBatch) engine() *pebble.Batch { return b.batch.(*pebble.Batch) }

//go:noinline
func (s *Snapshot) engine() *pebble.Snapshot { return s.snap.(*pebble.Snapshot) }

//go:noinline
func (s *Seeker) engine() *pebble.Iterator { return s.it.(*pebble.Iterator) }

//go:noinline
func (b *BulkWriter) engine() *sstable.Writer { return b.writer.(*sstable.Writer) }
