package segment

import (
	"errors"
	"math"
	"os"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// FileSuffixes returns the suffixes of a segment's files, with .log last.
func FileSuffixes() []string {
	return []string{IndexSuffix, TimeIndexSuffix, TxnIndexSuffix, LogSuffix}
}

// CreateCleaned creates an output segment for a rewrite. Its file names end in
// CleanedSuffix, and replace any leftovers. It supports writes but no lookups. Call
// FinishCleaned after the last write, and SealRewritten once the files have their
// final names.
func CreateCleaned(w Location, base cluster.Offset, now time.Time) (*Segment, error) {
	s := newSegmentWithSuffix(w, base, CleanedSuffix)
	for _, name := range []string{s.indexName, s.timeName, s.txnName} {
		if err := errors.Join(removeIfExists(w.FS, name), touch(w.FS, name)); err != nil {
			return nil, err
		}
	}
	if err := removeIfExists(w.FS, s.logName); err != nil {
		return nil, err
	}
	f, err := w.FS.Create(s.logName)
	if err != nil {
		return nil, err
	}
	s.mu.handle = disk.NewHandle(f, nil)
	s.mu.created, s.mu.modified = now, now
	return s, nil
}

// FinishCleaned writes the indexes and makes all files' contents durable.
func (s *Segment) FinishCleaned() error {
	if err := s.FinishIndexes(); err != nil {
		return err
	}
	if _, err := s.SyncLog(); err != nil {
		return err
	}
	s.indexesBehind.Store(true)
	return s.SyncIndexes()
}

// RemoveCleaned gives up a rewrite and removes its files.
func (s *Segment) RemoveCleaned() error {
	s.Close()
	var errs []error
	for _, name := range []string{s.logName, s.indexName, s.timeName, s.txnName} {
		errs = append(errs, removeIfExists(s.location.FS, name))
	}
	return errors.Join(errs...)
}

// SealRewritten closes the rewrite output s, whose files now have their final names, and
// returns a sealed segment for them. That segment ends at next and inherits the
// creation and modification times of its sources.
func (s *Segment) SealRewritten(next cluster.Offset, created, modified time.Time) *Segment {
	st := s.state()
	s.Close()
	fresh := newSegment(s.location, s.base)
	st.handle = nil
	st.sealed = true
	st.txnSum = txnIndexChecksum(st.txns)
	st.dataEnd, st.next = st.next, next
	st.created, st.modified = created, modified
	st.index, st.timeIndex, st.txns = nil, nil, nil
	fresh.mu.state = st
	fresh.txnIndexVerified.Store(true)
	return fresh
}

// FitsWithinIndexLimit reports whether a rewrite's output segment can index another append without an index exceeding
// indexBytes.
func (s *Segment) FitsWithinIndexLimit(appendBytes int, lastOffset cluster.Offset, indexBytes int) bool {
	return s.Bytes()+int64(appendBytes) <= math.MaxInt32 && s.Fits(appendBytes, lastOffset) && !s.IndexFull(indexBytes)
}

// RenameFiles replaces fromSuffix with toSuffix in the names of a segment's files, the .log file last. It skips missing
// files.
func RenameFiles(w Location, base cluster.Offset, fromSuffix, toSuffix string) error {
	for _, suffix := range FileSuffixes() {
		name := w.Dir + "/" + Name(base, suffix)
		if err := w.FS.Rename(name+fromSuffix, name+toSuffix); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}
