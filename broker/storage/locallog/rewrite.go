package locallog

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// Rewrite replaces a run of adjacent sealed segments with new ones that hold a subset of their records. Readers see no
// change before Publish. One goroutine at a time calls its methods, in this order: Append and AddAborted, Prepare,
// Publish, Finish. Abort cancels it until Prepare has succeeded.
//
// Prepare and Finish wait for the disk; Publish does not, and is for the log's
// writer. From the beginning of Prepare to the end of Finish the owner must not
// call TruncateTo, Reset, DeleteSealedBelow or Close.
//
// # Steps on the disk
//
//  1. The new files have names that end in .cleaned; they are synced.
//  2. A file <base>.replaced that names the run and the new files, likewise.
//  3. All but the first new .log are renamed to end in .swap; the folder is synced.
//  4. The first new .log is renamed too. From here on the rewrite is committed.
//  5. The old files are renamed to end in .deleted, the new ones to their names.
//  6. The folder is synced, and the .replaced file removed.
//
// Open rolls back if the first .log is still named .cleaned. Otherwise, if the
// .replaced file exists, it finishes step 5.
type Rewrite struct {
	log         *Log
	first, next cluster.Offset
	old         []*segment.Segment
	head        *segment.Segment // PrefixRewrite only: the segment that follows the new ones
	snapshot    []byte           // CopySuffix only: the producer state at first
	gaps        bool             // offsets are missing before end
	outs        []*segment.Segment
	end         cluster.Offset // one past the last batch appended
	prepared    bool
	purges      bool // the rewrite removes a tombstone or marker

	basisEnd    cluster.Offset // see RelyOn
	truncations int64          // the log's count at BeginRewrite
}

// rewriteManifestSuffix marks the file that lists the range that a rewrite replaces.
const rewriteManifestSuffix = ".replaced"

// BeginRewrite starts a rewrite of the sealed, flushed segments that cover exactly [first, next). It returns
// ErrSourceChanged if the log has no such segments.
func (l *Log) BeginRewrite(first, next cluster.Offset) (*Rewrite, error) {
	if err := l.checkUsable(); err != nil {
		return nil, err
	}
	rw := &Rewrite{log: l, first: first, next: next, end: first, truncations: l.truncations.Load()}
	segs := l.segments.Load().list
	for _, s := range segs {
		if s.Base() >= first && s.Base() < next {
			rw.old = append(rw.old, s)
		}
	}
	n := len(rw.old)
	if n == 0 || rw.old[0].Base() != first || rw.old[n-1].Next() != next || !rw.old[n-1].Info().Sealed {
		return nil, fmt.Errorf("%w: no sealed segments from %d to %d", ErrSourceChanged, first, next)
	}
	if !l.segmentsDurable(rw.old) {
		return nil, fmt.Errorf("%w: segments up to %d are not flushed", ErrSourceChanged, next)
	}
	if err := rw.createSegment(first); err != nil {
		return nil, err
	}
	return rw, nil
}

// segmentsDurable reports whether segments, and all before them, are durable.
func (l *Log) segmentsDurable(segs []*segment.Segment) bool {
	if l.FlushedOffset() < segs[len(segs)-1].Next() {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return !slices.ContainsFunc(l.mu.unsynced, func(u unsyncedSegment) bool {
		return u.segment.Base() <= segs[len(segs)-1].Base()
	})
}

func (rw *Rewrite) createSegment(base cluster.Offset) error {
	s, err := segment.CreateCleaned(rw.log.location, base, rw.log.now())
	if err != nil {
		return rw.log.rewriteError("rewrite: create", err)
	}
	rw.outs = append(rw.outs, s)
	return nil
}

// rewriteError wraps a failure of a rewrite's own files. The log stays online.
func (l *Log) rewriteError(operation string, err error) error {
	switch {
	case l.checkUsable() != nil:
		return l.checkUsable()
	case segment.IsFileChanged(err):
		return l.fail(operation, err)
	case isNoSpace(err):
		return fmt.Errorf("%w: %s: %w", ErrNoSpace, operation, err)
	case disk.IsOutOfDescriptors(err):
		return fmt.Errorf("%w: %s: %w", ErrNoDescriptor, operation, err)
	}
	return fmt.Errorf("%w: %s: %w", ErrRewrite, operation, err)
}

// Append writes whole batches, in order. It starts another output segment if they
// would exceed segment.bytes or the index size.
func (rw *Rewrite) Append(batches []byte) error {
	if len(batches) == 0 {
		return nil
	}
	first, last, err := rw.validateAppend(batches)
	if err != nil {
		return err
	}
	out := rw.outs[len(rw.outs)-1]
	settings := rw.log.settings.Load()
	full := out.Bytes()+int64(len(batches)) > settings.SegmentBytes
	if out.Bytes() > 0 && (full || !out.FitsWithinIndexLimit(len(batches), last, settings.IndexBytes)) {
		if err := rw.createSegment(first); err != nil {
			return err
		}
		out = rw.outs[len(rw.outs)-1]
	}
	if err := out.Write(batches); err != nil {
		return rw.log.rewriteError("rewrite: write", err)
	}
	out.PublishBatches(batches, settings.IndexIntervalBytes, rw.log.now(), 0)
	rw.end = last + 1
	return nil
}

func (rw *Rewrite) validateAppend(batches []byte) (first, last cluster.Offset, err error) {
	first = cluster.NoOffset
	next := rw.end
	for rest := batches; len(rest) > 0; {
		var b recordbatch.Batch
		if b, rest, err = recordbatch.First(rest); err != nil {
			return 0, 0, fmt.Errorf("%w: %w", ErrBadAppend, err)
		}
		if b.BaseOffset() < next || b.NextOffset() > rw.next {
			return 0, 0, fmt.Errorf("%w: offsets %d to %d in a rewrite at %d of %d to %d",
				ErrBadAppend, b.BaseOffset(), b.LastOffset(), next, rw.first, rw.next-1)
		}
		if first == cluster.NoOffset {
			first = b.BaseOffset()
		}
		rw.gaps = rw.gaps || b.BaseOffset() > next
		next = b.NextOffset()
	}
	return first, next - 1, nil
}

// AddAborted adds t to the current output segment's transaction index. Call it right after appending t's abort marker.
func (rw *Rewrite) AddAborted(t producerstate.AbortedTxn) { rw.outs[len(rw.outs)-1].AddAborted(t) }

// SegmentCount returns the number of output segments so far.
func (rw *Rewrite) SegmentCount() int { return len(rw.outs) }

// SyncOutput syncs the output so far, to keep later syncs short.
func (rw *Rewrite) SyncOutput() error {
	if _, err := rw.outs[len(rw.outs)-1].SyncLog(); err != nil {
		return rw.log.rewriteError("rewrite: sync", err)
	}
	return nil
}

// Prepare durably commits the rewrite on disk. removedBelow is one past the highest
// offset of a removed tombstone or marker, or 0. After ErrNoSpace, ErrNoDescriptor,
// ErrSourceChanged or ErrRewrite the log is intact, and the rewrite can be aborted.
func (rw *Rewrite) Prepare(removedBelow cluster.Offset) error {
	l := rw.log
	if err := l.checkUsable(); err != nil {
		return err
	}
	if !rw.sourcesUnchanged() {
		return fmt.Errorf("%w: segments from %d to %d", ErrSourceChanged, rw.first, rw.next)
	}
	if err := rw.raiseBasis(); err != nil {
		return err
	}
	for _, s := range rw.outs {
		if err := s.FinishCleaned(); err != nil {
			return l.rewriteError("rewrite: sync", err)
		}
	}
	if rw.snapshot != nil {
		if err := l.writeSnapshot(rw.first, rw.snapshot, nil); err != nil {
			return l.rewriteError("rewrite: write producer snapshot", err)
		}
	}
	if err := rw.writeManifest(); err != nil {
		return l.rewriteError("rewrite: write what is replaced", err)
	}
	err := l.updateCompactionCheckpoint(func(c *compactionCheckpoint) {
		if rw.snapshot != nil || (rw.head != nil && !rw.gaps && rw.end == rw.next && removedBelow == 0) {
			return // copying a suffix or a complete prefix adds no offset gaps
		}
		c.known = true
		c.removedBelow = max(c.removedBelow, removedBelow)
		c.durableBelow = max(c.durableBelow, rw.next)
	})
	if err == nil {
		err = l.config.FS.SyncDir(l.config.Dir)
	}
	if err != nil {
		return l.rewriteError("rewrite: write "+CompactionCheckpointName, err)
	}
	l.setRewriting(true)
	if err := rw.unlistReplaced(); err != nil {
		l.setRewriting(false)
		return l.rewriteError("rewrite: write "+InventoryName, err)
	}
	l.runTestHook(StepRewriteCleaned)
	if err := rw.swap(); err != nil {
		return l.fail("rewrite: swap", err)
	}
	rw.prepared, rw.purges = true, removedBelow > 0
	l.runTestHook(StepRewriteSwap)
	return nil
}

// unlistReplaced takes the replaced segments out of the inventory. A prefix replaces the lost ones before its end.
func (rw *Rewrite) unlistReplaced() error {
	if rw.head == nil {
		return rw.log.unlistSegments(rw.old)
	}
	return rw.log.unlist(func(_ segmentFile, next cluster.Offset) bool { return next <= rw.next })
}

// sourcesUnchanged reports whether the log still has the segments that the rewrite began with.
func (rw *Rewrite) sourcesUnchanged() bool {
	segs := rw.log.segments.Load().list
	if rw.head != nil {
		return segs[0] == rw.head
	}
	if rw.snapshot != nil {
		return segs[0] == rw.old[0]
	}
	i := slices.Index(segs, rw.old[0])
	return i >= 0 && len(segs) >= i+len(rw.old) && slices.Equal(segs[i:i+len(rw.old)], rw.old)
}

// firstReplacedOffset is the first offset of the segments that the rewrite replaces.
func (rw *Rewrite) firstReplacedOffset() cluster.Offset {
	if len(rw.old) == 0 {
		return rw.first
	}
	return rw.old[0].Base()
}

func (rw *Rewrite) manifestPath() string {
	return path.Join(rw.log.config.Dir, rewriteManifestName(rw.first))
}

func rewriteManifestName(base cluster.Offset) string {
	return strings.TrimSuffix(segment.Name(base, segment.LogSuffix), segment.LogSuffix) + rewriteManifestSuffix
}

func (rw *Rewrite) writeManifest() error {
	text := fmt.Appendf(nil, "%d %d", rw.firstReplacedOffset(), rw.next)
	for _, s := range rw.outs {
		text = fmt.Appendf(text, " %d", s.Base())
	}
	return disk.WriteFileAtomic(rw.log.config.FS, rw.manifestPath()+segment.CleanedSuffix, append(text, '\n'))
}

// swap renames the .cleaned files to .swap. The last rename commits the rewrite.
func (rw *Rewrite) swap() error {
	l := rw.log
	fs, name := l.config.FS, rw.manifestPath()
	if err := fs.Rename(name+segment.CleanedSuffix, name+segment.SwapSuffix); err != nil {
		return err
	}
	firstLog := path.Join(l.config.Dir, segment.Name(rw.first, segment.LogSuffix))
	for _, s := range slices.Backward(rw.outs) {
		for _, suffix := range segment.FileSuffixes() {
			name := path.Join(l.config.Dir, segment.Name(s.Base(), suffix))
			if name == firstLog {
				continue
			}
			if err := fs.Rename(name+segment.CleanedSuffix, name+segment.SwapSuffix); err != nil {
				return err
			}
		}
	}
	if err := fs.SyncDir(l.config.Dir); err != nil {
		return err
	}
	if err := fs.Rename(firstLog+segment.CleanedSuffix, firstLog+segment.SwapSuffix); err != nil {
		return err
	}
	return fs.SyncDir(l.config.Dir)
}

// Publish replaces the old segments with the new ones. Reads in progress continue
// on the old files, which are removed after FileDeleteDelay.
func (rw *Rewrite) Publish() error {
	l := rw.log
	if err := l.checkUsable(); err != nil {
		return err
	}
	if !rw.prepared || !rw.sourcesUnchanged() {
		return l.fail("rewrite: publish", errors.New("the segments to replace are gone"))
	}
	due := l.now().Add(l.settings.Load().FileDeleteDelay)
	for _, s := range rw.old {
		names, err := s.Remove(func() { l.runTestHook(StepRewriteReplace) })
		l.mu.Lock()
		for _, name := range names {
			l.mu.deferred = append(l.mu.deferred, delayedDeletion{name, due})
		}
		l.mu.Unlock()
		if err != nil {
			return l.fail("rewrite: take the old segment away", err)
		}
	}
	for _, s := range rw.outs {
		if err := segment.RenameFiles(l.location, s.Base(), segment.SwapSuffix, ""); err != nil {
			return l.fail("rewrite: name the new segment", err)
		}
	}
	if rw.head != nil {
		l.forgetHeadBelow(rw.next)
	}
	segs := l.segments.Load().list
	i := slices.IndexFunc(segs, func(s *segment.Segment) bool { return s.Base() >= rw.firstReplacedOffset() })
	l.publishSegments(slices.Concat(segs[:i], rw.newSegments(), segs[i+len(rw.old):]))
	if rw.purges {
		l.purges.Add(1)
	}
	return nil
}

// newSegments returns the rewrite's output as sealed segments.
func (rw *Rewrite) newSegments() []*segment.Segment {
	oldest := rw.head
	if oldest == nil {
		oldest = rw.old[0]
	}
	created, modified := oldest.Info().Created, oldest.Info().Modified
	for _, s := range rw.old {
		if m := s.Info().Modified; m.After(modified) {
			modified = m
		}
	}
	var out []*segment.Segment
	for i, s := range rw.outs {
		next := rw.next
		if i+1 < len(rw.outs) {
			next = rw.outs[i+1].Base()
		}
		out = append(out, s.SealRewritten(next, created, modified))
	}
	return out
}

// Finish makes the renames of Publish durable.
func (rw *Rewrite) Finish() error {
	l := rw.log
	err := l.config.FS.SyncDir(l.config.Dir)
	if err == nil {
		err = l.config.FS.Remove(rw.manifestPath() + segment.SwapSuffix)
	}
	if err == nil {
		err = l.dropSnapshots(func(at cluster.Offset) bool {
			return at >= rw.firstReplacedOffset() && at < rw.next && !l.isSegmentBase(at)
		})
	}
	if err != nil {
		return l.fail("rewrite: finish", err)
	}
	l.setRewriting(false)
	l.listSegments()
	return nil
}

// Abort gives the rewrite up and removes its files.
func (rw *Rewrite) Abort() error {
	if rw.prepared || rw.log.Err() != nil {
		return nil // the next Open finishes or undoes the rewrite
	}
	var errs []error
	for _, s := range rw.outs {
		errs = append(errs, s.RemoveCleaned())
	}
	err := rw.log.config.FS.Remove(rw.manifestPath() + segment.CleanedSuffix)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Segments describes the new segments. Call it only after Publish.
func (rw *Rewrite) Segments() []SegmentInfo {
	var out []SegmentInfo
	for _, s := range rw.log.Segments() {
		if s.Base >= rw.first && s.Base < rw.next {
			out = append(out, s)
		}
	}
	return out
}
