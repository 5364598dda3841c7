package move

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"strandline/internal/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// ErrDamaged means that objects in the source failed their checksums. All other
// objects were copied.
var ErrDamaged = errors.New("the source has damaged objects")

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
	// Missing are the keys of segments that a manifest lists as live and neither store has.
	Missing []string `json:"missingObjects,omitempty"`
}

// Copy copies every object that the target lacks and reads it back. After an error,
// a new Plan continues the work. done is called with the size of each finished object.
func (p *Plan) Copy(ctx context.Context, done func(bytes int64)) (Report, error) {
	var report Report
	var damaged []error
	for b, err := range p.batches(ctx) {
		if err != nil {
			return report, err
		}
		more, err := b.copyObjects(ctx, &report, done)
		if err != nil {
			return report, err
		}
		damaged = append(damaged, more...)
		removed, err := b.removeDeadSegments(ctx)
		if err != nil {
			return report, err
		}
		report.Removed += removed
		missing, err := b.findMissing(ctx)
		if err != nil {
			return report, err
		}
		report.Missing = append(report.Missing, missing...)
	}
	if len(damaged) > 0 {
		const remedy = "restore them from a backup (everything else is copied)"
		return report, fmt.Errorf("%w; %s:\n%w", ErrDamaged, remedy, errors.Join(damaged...))
	}
	return report, nil
}

// copyObjects copies a batch, and counts it in report. It returns an error for each damaged object.
func (b *batch) copyObjects(ctx context.Context, report *Report, done func(bytes int64)) (damaged []error, _ error) {
	var mu sync.Mutex
	copies, copyCtx := errgroup.WithContext(ctx)
	copies.SetLimit(concurrentCopiesMax)
	for name, size := range b.from.sizes.All() {
		copies.Go(func() error {
			copied, err := b.copyObject(copyCtx, name)
			if errors.Is(err, objstore.ErrNotFound) {
				if _, err := b.from.Head(copyCtx, b.from.key(name)); errors.Is(err, objstore.ErrNotFound) {
					return nil // a running broker has deleted the object
				}
			}
			mu.Lock()
			defer mu.Unlock()
			switch {
			case errors.Is(err, segmentobject.ErrCorrupt):
				damaged = append(damaged, err)
			case err != nil:
				return err
			case copied:
				report.Copied++
				report.CopiedBytes += size
			default:
				report.Present++
			}
			done(size)
			return nil
		})
	}
	err := copies.Wait()
	return damaged, err
}

func (b *batch) copyObject(ctx context.Context, name string) (copied bool, err error) {
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	from := b.from.key(name)
	to := b.to.key(name)
	size := b.from.sizes.Of(name)
	var body objstore.Body
	options := objstore.PutOptions{HasCRC: true}
	if strings.HasSuffix(name, manifest.SegmentSuffix) {
		x, err := segmentobject.OpenIndex(ctx, b.from, from, size)
		if err != nil {
			return false, err
		}
		options.CRC32C, options.ContentType = x.Summary().CRC32C, segmentobject.ContentType
		options.ConfiguredClass = !showsCompaction(x)
	} else {
		data, err := b.readVerified(ctx, from, size+claimBytesMax) // a renewed claim may have grown
		if err != nil {
			return false, err
		}
		body = objstore.NewBytesBody(data)
		size = int64(len(data))
		options.CRC32C = objstore.CRC32C(data)
	}
	if _, there := b.to.sizes.Lookup(name); there {
		if same, err := objstore.ObjectMatches(ctx, b.to.Store, to, size, options.CRC32C); same || err != nil {
			return false, err
		}
	}
	if body == nil {
		file, err := b.fetchSegment(ctx, from, options.CRC32C)
		if err != nil {
			return false, err
		}
		defer func() { _ = file.Close() }()
		body = objstore.NewReaderBody(file, 0, size)
	}
	if _, err := b.to.Put(ctx, to, body, options); err != nil {
		return false, err
	}
	sum, err := download(ctx, b.to, to, io.Discard)
	if err == nil && sum != options.CRC32C {
		err = errors.Join(fmt.Errorf("reading %q back from %s: %w", to, b.to.Location(), objstore.ErrChecksum), b.to.Delete(ctx, to))
	}
	return true, err
}

// showsCompaction reports whether an object is known to belong to a compacted topic. Such an object may soon be replaced,
// so its copy keeps out of the configured storage class, as its upload did.
func showsCompaction(x *segmentobject.Index) bool {
	return x.HasKeyBlock() || x.Footer().Rewritten || x.Footer().Imported
}

// readVerified returns a small object of the source, checked against the store's checksum or a second read.
// It tries several times, because a running broker may replace the object in between.
func (b *batch) readVerified(ctx context.Context, key string, maxBytes int64) ([]byte, error) {
	for range verifiedReadAttempts {
		data, err := objstore.ReadAll(ctx, b.from, key, maxBytes)
		if err != nil {
			return nil, err
		}
		if same, err := objstore.ObjectMatches(ctx, b.from.Store, key, int64(len(data)), objstore.CRC32C(data)); same || err != nil {
			return data, err
		}
	}
	return nil, fmt.Errorf("%w: downloads of %q do not match its size or checksum in the store", segmentobject.ErrCorrupt, key)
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

// findMissing returns the keys of live segments that neither store has.
func (b *batch) findMissing(ctx context.Context) ([]string, error) {
	var missing []string
	seen := map[cluster.TopicPartition]bool{}
	for name := range b.from.sizes.All() {
		tp, _, ours := b.from.layout.ParseKey(b.from.key(name))
		if !ours || seen[tp] {
			continue
		}
		seen[tp] = true
		keys, err := b.missingSegmentKeys(ctx, tp)
		if err != nil && !errors.Is(err, manifest.ErrCorrupt) && !errors.Is(err, objstore.ErrNotFound) {
			return nil, err
		}
		missing = append(missing, keys...)
	}
	slices.Sort(missing)
	return missing, nil
}

func (b *batch) missingSegmentKeys(ctx context.Context, tp cluster.TopicPartition) (keys []string, _ error) {
	w := manifest.Writer{Store: b.from, Layout: b.from.layout}
	m, err := w.Latest(ctx, tp)
	if m == nil || m.Deleted {
		return nil, err
	}
	for s, err := range w.LiveSegments(ctx, m) {
		if err != nil {
			return keys, err
		}
		key := w.Layout.Relocate(s.Key)
		name := b.from.name(key)
		if b.from.sizes.Of(name) > 0 || b.to.sizes.Of(name) > 0 {
			continue
		}
		// A running broker may have uploaded the segment after the listing.
		if _, err := b.from.Head(ctx, key); errors.Is(err, objstore.ErrNotFound) {
			keys = append(keys, key)
		} else if err != nil {
			return keys, err
		}
	}
	return keys, nil
}
