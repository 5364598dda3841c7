package store

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"

	"strandline/internal/background"
	"strandline/internal/disk"
)

const (
	// sstableStagingDirName is the DB subdirectory in which a BulkWriter builds SSTables before they are ingested.
	sstableStagingDirName = "bulk"
	// bulkWriteBufferBytes is how much of a table is written at once, in bytes.
	bulkWriteBufferBytes = 256 << 10
	// maxL0Sublevels is how many unmerged tables may overlap before a BulkWriter waits for
	// compactions. l0CompactionMaxWait bounds that wait.
	maxL0Sublevels      = 24
	l0CompactionMaxWait = 3 * time.Second
)

// BulkWriter atomically commits many writes, which must be in key order. It writes SSTables directly, bypassing the
// memtable and the write-ahead log. Use it for several megabytes or more, and a WriteBatch for less. It is not safe for
// concurrent use, and must be closed.
type BulkWriter struct {
	db     *DB
	names  []string
	out    *bufferedSSTableFile
	writer any // see engine; nil between tables
	err    error
}

func (d *DB) NewBulkWriter() *BulkWriter {
	if !d.gate.enter() {
		return &BulkWriter{err: ErrClosed}
	}
	b := &BulkWriter{db: d}
	if err := disk.EnsureDir(d.fs.disk, path.Join(d.dir, sstableStagingDirName)); err != nil {
		b.err = b.wrap(err)
	}
	return b
}

// NextTable begins the next SSTable. Its keys may be below those of earlier tables, but the
// tables' key ranges must not overlap.
func (b *BulkWriter) NextTable() {
	if b.err == nil {
		b.err = b.finishTable()
	}
}

// Set adds an entry to the current SSTable. key must be greater than the previous key in that table. Set copies both
// slices.
func (b *BulkWriter) Set(key, value []byte) {
	if b.err == nil && b.writer == nil {
		b.err = b.wrap(b.beginTable())
	}
	if b.err == nil {
		b.err = b.wrap(pebbleWriter(b).Set(key, value))
	}
}

func (b *BulkWriter) beginTable() error {
	name := path.Join(b.db.dir, sstableStagingDirName, strconv.FormatUint(b.db.bulkTables.Add(1), 10))
	b.names = append(b.names, name)
	f, err := b.db.fs.disk.Create(name)
	if err != nil {
		return err
	}
	b.out = &bufferedSSTableFile{file: f, background: b.db.fs.background, buf: make([]byte, 0, bulkWriteBufferBytes)}
	b.writer = sstable.NewWriter(b.out, tableOptions(b.db))
	return nil
}

func (b *BulkWriter) wrap(err error) error {
	if err == nil {
		return nil
	}
	return wrapError(b.db.dir, nil, fmt.Errorf("writing tables of metadata store %s: %w", b.db.dir, err))
}

func (b *BulkWriter) finishTable() error {
	if b.writer == nil {
		return nil
	}
	w := pebbleWriter(b)
	b.out.closing.Store(true)
	b.writer, b.out = nil, nil
	return b.wrap(w.Close())
}

// Commit applies the changes durably, after all earlier commits. Errors are as for
// Batch.Commit. It waits up to l0CompactionMaxWait while the DB's compactions lag.
func (b *BulkWriter) Commit() error {
	if b.err == nil {
		b.err = b.finishTable()
	}
	if b.err != nil || len(b.names) == 0 {
		return b.err
	}
	// Sync the log first, so that no earlier batch can be lost once these tables
	// are durable.
	if err := pebbleDB(b.db).LogData(nil, pebble.Sync); err != nil {
		return b.wrap(err)
	}
	if err := pebbleDB(b.db).Ingest(context.Background(), b.names); err != nil {
		return b.wrap(err)
	}
	b.names = nil
	for begun := time.Now(); b.db.l0Sublevels() > maxL0Sublevels && time.Since(begun) < l0CompactionMaxWait; {
		time.Sleep(l0CompactionMaxWait / 100)
	}
	return nil
}

// l0Sublevels returns how many unmerged (level 0) tables a read of one key may have to check.
func (d *DB) l0Sublevels() int { return int(pebbleDB(d).Metrics().Levels[0].Sublevels) }

// Close discards uncommitted writes. It is idempotent.
func (b *BulkWriter) Close() error {
	if b.db == nil {
		return nil
	}
	if b.writer != nil {
		// Close stops the writer's goroutine. Its error is irrelevant, because the
		// table is discarded.
		b.out.aborted.Store(true)
		b.out.closing.Store(true)
		_ = pebbleWriter(b).Close()
	}
	var errs []error
	for _, name := range b.names {
		errs = append(errs, b.db.fs.disk.RemoveAll(name))
	}
	b.db.gate.leave()
	b.db = nil
	b.writer = nil
	b.names = nil
	b.err = errors.Join(b.err, ErrClosed)
	return errors.Join(errs...)
}

// bufferedSSTableFile buffers writes into large ones.
type bufferedSSTableFile struct {
	file       disk.File
	background bool // write at low priority; see Config.Background
	buf        []byte
	at         int64
	// These flags are atomic because the SSTable writer writes from its own goroutine until it closes.
	closing, aborted atomic.Bool
}

var _ objstorage.Writable = (*bufferedSSTableFile)(nil)

var errAborted = errors.New("given up")

func (f *bufferedSSTableFile) Write(p []byte) error {
	if f.background && !f.closing.Load() {
		background.Enter()
	}
	if f.aborted.Load() {
		return errAborted
	}
	for len(p) > 0 {
		n := copy(f.buf[len(f.buf):cap(f.buf)], p)
		f.buf, p = f.buf[:len(f.buf)+n], p[n:]
		if len(f.buf) == cap(f.buf) {
			if err := f.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *bufferedSSTableFile) flush() error {
	n, err := f.file.WriteAt(f.buf, f.at)
	f.at += int64(n)
	f.buf = f.buf[:0]
	return err
}

func (f *bufferedSSTableFile) Finish() error {
	if f.aborted.Load() {
		f.Abort()
		return errAborted
	}
	err := f.flush()
	if err == nil {
		err = f.file.SyncData()
	}
	return errors.Join(err, f.file.Close())
}

func (f *bufferedSSTableFile) Abort() { _ = f.file.Close() }
