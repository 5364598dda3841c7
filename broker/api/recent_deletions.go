package api

import (
	"maps"
	"sync"
	"time"

	"strandline/metadata/image"
)

// recentDeletionAge is how long a topic counts as just deleted.
const recentDeletionAge = 10 * time.Second

// recentDeletions remembers the names of the topics that were just deleted.
type recentDeletions struct {
	mu    sync.Mutex
	noted *image.Image // the image up to which at is complete
	at    map[string]time.Time
}

// NoteDeletedTopics must be called with each change of the metadata, in order.
func (h *Handler) NoteDeletedTopics(d *image.Delta) {
	r := &h.deleted
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noted = d.To
	now := time.Now()
	maps.DeleteFunc(r.at, func(_ string, at time.Time) bool { return now.Sub(at) >= recentDeletionAge })
	for _, change := range d.Topics {
		if change.New == nil {
			r.at[change.Old.Name] = now
		}
	}
}

// includes reports whether a topic that img lacks was just deleted.
func (r *recentDeletions) includes(img *image.Image, name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	// DeleteTopics can be answered before its change is noted.
	if _, existed := r.noted.Topic(name); existed && r.noted.Index() < img.Index() {
		return true
	}
	at, deleted := r.at[name]
	return deleted && time.Since(at) < recentDeletionAge
}
