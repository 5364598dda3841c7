package sweep

import (
	"context"
	"errors"
	"sync"
	"time"

	"strandline/internal/chans"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

const (
	// deadUploadsMax bounds the queue of multipart uploads to abort. Parts beyond it, like
	// those queued at a crash, stay until their topic is deleted.
	deadUploadsMax = 10_000
	// abortPauseMin is the shortest pause after a failure.
	abortPauseMin      = 5 * time.Second
	abortFailedWarning = "the parts of failed uploads cannot be removed and may take space in the store; " +
		"a lifecycle rule that aborts incomplete multipart uploads also removes them"
)

// deadUploads names unfinished uploads that may be aborted (W8).
type deadUploads struct {
	// prefix is a complete key where possible, because MinIO does not list multipart uploads by a partial key.
	prefix string
	dead   func(key string) bool
}

// abortQueue holds the unfinished multipart uploads that are still to be aborted.
type abortQueue struct {
	todo chan deadUploads

	mu      sync.Mutex
	lastErr error
}

func (q *abortQueue) add(d deadUploads) {
	select {
	case q.todo <- d:
	default:
	}
}

// addKey queues the uploads of a segment whose object has been deleted.
func (q *abortQueue) addKey(key string) {
	q.add(deadUploads{key, func(k string) bool { return k == key }})
}

// addPartition queues the segment uploads of a deleted topic's partition.
func (q *abortQueue) addPartition(layout manifest.Layout, prefix string) {
	q.add(deadUploads{prefix, func(key string) bool {
		_, kind, _ := layout.ParseKey(key)
		return kind == manifest.SegmentObject
	}})
}

// record keeps an outcome, and reports whether it is the first failure in a row.
func (q *abortQueue) record(err error) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	first := err != nil && q.lastErr == nil
	q.lastErr = err
	return first
}

// Warnings describes failures of aborting unfinished multipart uploads.
func (s *Sweeper) Warnings() []string {
	s.parts.mu.Lock()
	defer s.parts.mu.Unlock()
	if s.parts.lastErr == nil {
		return nil
	}
	return []string{abortFailedWarning + ": " + s.parts.lastErr.Error()}
}

// abortDeadUploads works through the queue. It has its own goroutine, so a store
// that denies these requests or lets them hang delays no deletion.
func (s *Sweeper) abortDeadUploads() {
	for {
		var next deadUploads
		select {
		case <-s.ctx.Done():
			return
		case next = <-s.parts.todo:
		}
		err := s.cfg.Ownership.WhileOwner(s.ctx, func(ctx context.Context) error {
			_, err := objstore.AbortUploads(ctx, s.cfg.Store, next.prefix, next.dead)
			return err
		})
		if s.ctx.Err() != nil || errors.Is(err, location.ErrDiskCopy) {
			return
		}
		if s.parts.record(err) {
			s.cfg.Logger.Warn(abortFailedWarning, "error", err)
		}
		if err != nil {
			s.parts.add(next)
			chans.Sleep(s.ctx, max(s.cfg.Interval, abortPauseMin))
		}
	}
}
