package move

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// ErrDamaged means that needed objects in the source failed their checksums. All other
// objects were copied.
var ErrDamaged = errors.New("the source has damaged objects")

// ErrSourceTooBusy means that a running source has replaced objects before they were copied, in every attempt.
var ErrSourceTooBusy = errors.New("the source keeps replacing objects before they are copied")

// listingsMax bounds how often a partition or the backups are listed because the source has changed them.
const listingsMax = 10

// concurrentCopiesMax bounds the objects in flight.
const concurrentCopiesMax = 4

const verifiedReadAttempts = 3

// Report counts what Copy did.
type Report struct {
	Copied      int64 `json:"copiedObjects"`
	CopiedBytes int64 `json:"copiedBytes"`
	// Present objects were already in the target with the right checksum.
	Present int64 `json:"presentObjects"`
	// Removed counts the segments deleted from the target because they expired or were replaced after an earlier copy.
	Removed int64 `json:"removedObjects"`
	// Missing are the keys of live segments and runs that a manifest lists and neither store has.
	Missing []string `json:"missingObjects,omitempty"`
	// Skipped are the keys of damaged segments that were not copied, because they only await their deletion.
	Skipped []string `json:"skippedObjects,omitempty"`
}

// Copy copies every object that the target lacks and reads it back. After an error,
// a new Plan continues the work. done is called with the size of each finished object.
func (p *Plan) Copy(ctx context.Context, done func(bytes int64)) (Report, error) {
	c := &copier{slots: make(chan struct{}, concurrentCopiesMax), done: done, damaged: map[string]error{}}
	replaced, err := c.copyJournal(ctx, p.newBatch())
	if err != nil {
		return c.report, err
	}
	for b, err := range p.batches(ctx) {
		if err == nil {
			err = c.copyBatch(ctx, b)
		}
		if err != nil {
			return c.report, err
		}
	}
	slices.Sort(c.report.Missing)
	slices.Sort(c.report.Skipped)
	if err := c.copyBackups(ctx, p.newBatch()); err != nil {
		return c.report, err
	}
	if err := errors.Join(c.damageError(), c.unfinished); err != nil || len(replaced) == 0 {
		return c.report, err
	}
	return c.report, p.owners.to.Delete(ctx, replaced...)
}

// copier is the state of one Copy.
type copier struct {
	slots chan struct{} // holds one entry for each object in flight

	mu      sync.Mutex
	done    func(bytes int64)
	report  Report
	damaged map[string]error // by name
	// unfinished is the last ErrSourceTooBusy of a partition. The other partitions are still copied.
	unfinished error
}

func (c *copier) damageError() error {
	if len(c.damaged) == 0 {
		return nil
	}
	const remedy = "restore them from a backup (everything else is copied)"
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(c.damaged)) {
		errs = append(errs, c.damaged[name])
	}
	return fmt.Errorf("%w; %s:\n%w", ErrDamaged, remedy, errors.Join(errs...))
}

// copyBatch copies the listed objects apart from the manifests, and then finishes each partition.
func (c *copier) copyBatch(ctx context.Context, b *batch) error {
	partitions := c.partitionsOf(b) // before the listing loses a partition whose objects are all replaced
	if err := c.copyListed(ctx, b, b.from.sizes, b.from.isManifest); err != nil {
		return err
	}
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(concurrentCopiesMax)
	for _, p := range partitions {
		work.Go(func() error { return p.finish(ctx) })
	}
	return work.Wait()
}

// copyListed copies the objects of a listing, apart from those to skip. It drops from the listing what the source has
// deleted meanwhile.
func (c *copier) copyListed(ctx context.Context, b *batch, listed *manifest.Sizes, skip func(name string) bool) error {
	var mu sync.Mutex
	remaining := listed.Clone()
	copies, ctx := errgroup.WithContext(ctx)
	for name, size := range listed.All() {
		if skip(name) {
			continue
		}
		c.slots <- struct{}{}
		copies.Go(func() error {
			defer func() { <-c.slots }()
			copied, err := b.copyObject(ctx, name, size)
			if !errors.Is(err, objstore.ErrNotFound) || !b.from.lacks(ctx, name) {
				return c.count(name, size, copied, err)
			}
			mu.Lock()
			defer mu.Unlock()
			remaining.Delete(name)
			return nil
		})
	}
	err := copies.Wait()
	*listed = remaining
	return err
}

// count enters the outcome of one object's copy. It returns any error but damage, which stops no other object.
func (c *copier) count(name string, size int64, copied bool, err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case errors.Is(err, segmentobject.ErrCorrupt):
		c.damaged[name] = err
	case err != nil:
		return err
	case copied:
		c.report.Copied++
		c.report.CopiedBytes += size
	default:
		c.report.Present++
	}
	c.done(size)
	return nil
}

func (b *batch) copyObject(ctx context.Context, name string, size int64) (copied bool, _ error) {
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	if strings.HasSuffix(name, manifest.SegmentSuffix) {
		return b.copySegment(ctx, name, size)
	}
	data, err := b.readVerified(ctx, b.from.key(name), size+claimBytesMax) // a renewed claim may have grown
	if err != nil {
		return false, err
	}
	return b.copyBytes(ctx, name, data)
}

func (b *batch) copyBytes(ctx context.Context, name string, data []byte) (copied bool, _ error) {
	options := objstore.PutOptions{HasCRC: true, CRC32C: objstore.CRC32C(data)}
	if same, err := b.targetMatches(ctx, name, int64(len(data)), options.CRC32C); same || err != nil {
		return false, err
	}
	return true, b.putVerified(ctx, name, objstore.NewBytesBody(data), options)
}

func (b *batch) copySegment(ctx context.Context, name string, size int64) (copied bool, _ error) {
	x, err := segmentobject.OpenIndex(ctx, b.from, b.from.key(name), size)
	if err != nil {
		return false, err
	}
	options := objstore.PutOptions{
		HasCRC:          true,
		CRC32C:          x.Summary().CRC32C,
		ContentType:     segmentobject.ContentType,
		ConfiguredClass: !showsCompaction(x),
	}
	if same, err := b.targetMatches(ctx, name, size, options.CRC32C); same || err != nil {
		return false, err
	}
	file, err := b.fetchSegment(ctx, b.from.key(name), options.CRC32C)
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }()
	return true, b.putVerified(ctx, name, objstore.NewReaderBody(file, 0, size), options)
}

func (b *batch) targetMatches(ctx context.Context, name string, size int64, crc uint32) (bool, error) {
	if !has(b.to.sizes, name) {
		return false, nil
	}
	return objstore.ObjectMatches(ctx, b.to.Store, b.to.key(name), size, crc)
}

// putVerified writes an object to the target and reads it back.
func (b *batch) putVerified(ctx context.Context, name string, body objstore.Body, options objstore.PutOptions) error {
	key := b.to.key(name)
	if _, err := b.to.Put(ctx, key, body, options); err != nil {
		return err
	}
	sum, err := download(ctx, b.to, key, io.Discard)
	if err != nil || sum == options.CRC32C {
		return err
	}
	err = fmt.Errorf("reading %q back from %s: %w", key, b.to.Location(), objstore.ErrChecksum)
	return errors.Join(err, b.to.Delete(ctx, key))
}

// showsCompaction reports whether an object is known to belong to a compacted topic. Such an object may soon be
// replaced, so its copy keeps out of the configured storage class, as its upload did.
func showsCompaction(x *segmentobject.Index) bool {
	f := x.Footer()
	return x.HasKeyBlock() || f.Imported || (f.Rewritten && !manifest.IsErasure(f.Segment))
}

// readVerified returns a small object of the source, checked against the store's checksum or a second read.
// It tries several times, because a running broker may replace the object in between.
func (b *batch) readVerified(ctx context.Context, key string, maxBytes int64) ([]byte, error) {
	for range verifiedReadAttempts {
		data, err := objstore.ReadAll(ctx, b.from, key, maxBytes)
		if err != nil {
			return nil, err
		}
		if same, err := objstore.ObjectMatches(ctx, b.from.Store, key, int64(len(data)), objstore.CRC32C(data)); same ||
			err != nil {
			return data, err
		}
	}
	return nil, fmt.Errorf("%w: downloads of %q do not match its size or checksum in the store",
		segmentobject.ErrCorrupt, key)
}

// fetchSegment returns a file with the verified bytes of a segment object. An
// upload needs random access, so an object in a bucket goes through a temporary file.
func (b *batch) fetchSegment(ctx context.Context, key string, wantCRC uint32) (file *os.File, err error) {
	spool := io.Discard
	if l := b.from.Location(); l.Scheme == objstore.SchemeFile {
		file, err = os.Open(l.Bucket + "/" + key)
		if errors.Is(err, os.ErrNotExist) {
			err = fmt.Errorf("%w: %w", objstore.ErrNotFound, err)
		}
	} else if file, err = os.CreateTemp("", "strandline-move-"); err == nil {
		spool = file
		_ = os.Remove(file.Name()) // the space is freed when the file is closed
	}
	if err != nil {
		return nil, err
	}
	sum, err := download(ctx, b.from, key, spool)
	if err == nil && sum != wantCRC {
		err = fmt.Errorf("%w: %q does not match the checksum in its footer", segmentobject.ErrCorrupt, key)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// download writes an object to w and returns its CRC32C.
func download(ctx context.Context, s objstore.Store, key string, w io.Writer) (uint32, error) {
	r, err := s.Get(ctx, key, 0, -1)
	if err != nil {
		return 0, err
	}
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	_, err = io.Copy(io.MultiWriter(w, sum), r)
	return sum.Sum32(), errors.Join(err, r.Close())
}
