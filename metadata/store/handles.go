package store

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// The exported types hold Pebble's objects in fields of the type any, and these functions return them. With
// Pebble's types in those fields, each importer would compile Pebble's generic maps again. A method with
// such a type in its signature has the same effect, and so has an inlined function that uses one. So an exported
// function that is small enough to be inlined needs go:noinline. integration/archrules counts the importers' functions.

//go:noinline
func pebbleDB(d *DB) *pebble.DB { return d.db.(*pebble.DB) }

//go:noinline
func tableOptions(d *DB) sstable.WriterOptions { return d.tables.(sstable.WriterOptions) }

//go:noinline
func pebbleBatch(b *WriteBatch) *pebble.Batch { return b.batch.(*pebble.Batch) }

//go:noinline
func pebbleSnapshot(s *Snapshot) *pebble.Snapshot { return s.snap.(*pebble.Snapshot) }

//go:noinline
func pebbleIterator(s *Seeker) *pebble.Iterator { return s.it.(*pebble.Iterator) }

//go:noinline
func pebbleWriter(b *BulkWriter) *sstable.Writer { return b.writer.(*sstable.Writer) }
