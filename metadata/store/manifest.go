package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"
)

// checkManifest returns a CorruptError if the end of Pebble's MANIFEST file, which lists the SSTables, has been lost.
//
// Pebble ignores an unreadable MANIFEST tail, assuming a torn write. If the tail was in fact damaged later, Pebble
// silently drops the newest table but still replays later writes. So if rebuildable is set, any unreadable tail is an
// error. A gap in sequence numbers between the tables and the write-ahead log is always an error, since a torn write
// cannot cause it.
func checkManifest(files vfs.FS, dir string, rebuildable bool) error {
	found, err := pebble.Peek(dir, files)
	if err != nil {
		return wrapError(dir, nil, err)
	}
	if !found.Exists {
		return checkEmptyWithoutManifest(files, dir)
	}
	m, err := readManifest(files, found.ManifestFilename)
	switch {
	case rebuildable && err != nil:
		return &CorruptError{Dir: dir, Cause: err}
	case err != nil && !record.IsInvalidRecord(err):
		return err
	}
	first, err := firstWALSequenceNumber(files, dir, m.firstLog)
	if first > m.lastWrite+1 {
		return &CorruptError{
			Dir: dir,
			Cause: fmt.Errorf("%s ends at write %d, but the write-ahead log begins at write %d",
				found.ManifestFilename, m.lastWrite, first),
		}
	}
	return err
}

// checkEmptyWithoutManifest returns a CorruptError if a folder without a manifest marker holds data.
//
// Pebble would start an empty database there, delete the tables and replay the write-ahead
// log. A new database gets a durable marker before its first log, so no crash causes this.
func checkEmptyWithoutManifest(files vfs.FS, dir string) error {
	names, err := files.List(dir)
	for _, name := range names {
		if kind := path.Ext(name); kind == ".log" || kind == ".sst" {
			return &CorruptError{Dir: dir, Cause: fmt.Errorf("it holds %s, but its file marker.manifest.* is missing", name)}
		}
	}
	return wrapError(dir, nil, err)
}

// manifest holds what Pebble's MANIFEST file says about the write-ahead log.
type manifest struct {
	firstLog  wal.NumWAL // the oldest WAL file that has not been flushed to SSTables
	lastWrite uint64     // no table has a higher sequence number
}

// Constants of Pebble's MANIFEST format. The fields with these tags come first in each version edit record.
const (
	manifestTagComparer            = 1
	manifestTagFirstWAL            = 2
	manifestTagNextFileNumber      = 3
	manifestTagLastSequenceNumber  = 4
	manifestTagPreviousWAL         = 9
	manifestTagCreatedBackingTable = 105
	manifestTagRemovedBackingTable = 106

	firstSequenceNumber = 10
)

// readManifest parses Pebble's MANIFEST file. On an error, it also returns what it has parsed so far.
func readManifest(files vfs.FS, name string) (manifest, error) {
	m := manifest{lastWrite: firstSequenceNumber - 1}
	f, err := files.Open(name)
	if err != nil {
		return m, err
	}
	defer func() { _ = f.Close() }()
	for edits := record.NewReader(f, 0); ; {
		r, err := edits.Next()
		if errors.Is(err, io.EOF) {
			return m, nil
		} else if err != nil {
			return m, err
		}
		edit, err := io.ReadAll(r)
		if err != nil {
			return m, err
		}
		m.apply(edit)
	}
}

func (m *manifest) apply(edit []byte) {
	for len(edit) > 0 {
		tag := edit[0]
		value, n := binary.Uvarint(edit[1:])
		if n <= 0 {
			return
		}
		switch edit = edit[1+n:]; tag {
		case manifestTagComparer:
			edit = edit[min(value, uint64(len(edit))):]
		case manifestTagFirstWAL:
			m.firstLog = wal.NumWAL(value)
		case manifestTagLastSequenceNumber:
			m.lastWrite = max(m.lastWrite, value)
		case manifestTagCreatedBackingTable: // the backing file's size follows its number
			_, n = binary.Uvarint(edit)
			edit = edit[max(n, 0):]
		case manifestTagNextFileNumber, manifestTagPreviousWAL, manifestTagRemovedBackingTable:
		default:
			return
		}
	}
}

// firstWALSequenceNumber returns the first sequence number that Pebble would replay from the write-ahead log. It
// returns 0 if the log is empty or damaged; Pebble handles a damaged log itself when it opens the database.
func firstWALSequenceNumber(files vfs.FS, dir string, from wal.NumWAL) (first uint64, err error) {
	logs, err := wal.Scan(wal.Dir{FS: files, Dirname: dir})
	for _, log := range logs {
		if log.Num < from {
			continue
		}
		r := log.OpenForRead()
		batch, _, err := r.NextRecord()
		if err == nil {
			err = binary.Read(batch, binary.LittleEndian, &first)
		}
		_ = r.Close()
		if record.IsInvalidRecord(err) {
			return 0, nil
		} else if !errors.Is(err, io.EOF) {
			return first, wrapError(dir, nil, err)
		}
	}
	return 0, err
}
