package upload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// ErrSlow means that an upload timed out although it was still making progress.
var ErrSlow = errors.New("the link is too slow for the deadline")

// Put uploads an object within the deadline of ctx; timeout is that deadline's full duration. If the key already holds
// the same object, from an attempt whose response was lost, Put succeeds. Any other object there gives
// objstore.ErrExists. All attempts for a key share one tracker.
func Put(
	ctx context.Context,
	store objstore.Store,
	key string,
	object *segmentobject.Object,
	options objstore.PutOptions,
	timeout time.Duration,
	tracker *Tracker,
) error {
	body, began := &progressBody{Object: object, tracker: tracker}, time.Now()
	_, err := store.Put(ctx, key, body, options)
	if errors.Is(err, objstore.ErrExists) {
		switch same, serr := objstore.ObjectMatches(ctx, store, key, object.Size(), object.Summary().CRC32C); {
		case serr != nil:
			err = serr
		case same:
			err = nil
		}
	}
	err = tracker.attemptEnded(err)
	giveUp, _ := ctx.Deadline()
	halfway := giveUp.Add(-timeout / 2)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) && began.Before(halfway) &&
		body.advancedSince(halfway) {
		return fmt.Errorf("%w of %v: %w", ErrSlow, timeout, err)
	}
	return err
}

// progressBody records when an upload last made progress, to distinguish a slow link from a dead one.
// Rereading the same bytes in a retry does not count as progress.
type progressBody struct {
	*segmentobject.Object
	tracker *Tracker

	mu       sync.Mutex
	furthest int64
	at       time.Time
}

func (b *progressBody) ReadAt(p []byte, off int64) (int, error) {
	if off+int64(len(p)) >= b.Size() && !b.tracker.mayReadEnd() {
		return 0, ErrStopped
	}
	b.mu.Lock()
	if off > b.furthest {
		b.furthest, b.at = off, time.Now()
		if b.tracker.OnProgress != nil {
			b.tracker.OnProgress()
		}
	}
	b.mu.Unlock()
	return b.Object.ReadAt(p, off)
}

func (b *progressBody) advancedSince(t time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.at.After(t)
}
