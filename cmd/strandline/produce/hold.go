package produce

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The bounds of a hold. The time keeps a slow stream flowing.
const (
	holdTime    = 2 * time.Second
	holdRecords = 100_000
	holdBytes   = 32 << 20
)

// hold keeps the first records of a copy back while their partitions may fit a hash by chance. A copy that is refused
// then has stored nothing. It holds only once, and keeps the records' order.
type hold struct {
	mu      sync.Mutex // also for send, which the timer calls too
	send    func(*kgo.Record)
	records []*kgo.Record
	bytes   int
	ended   bool
}

// add holds a record while the records so far are doubtful, and otherwise sends it after those that are held.
func (h *hold) add(r *kgo.Record, doubtful bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ended || (!doubtful && len(h.records) == 0) {
		h.send(r)
		return
	}
	if len(h.records) == 0 {
		time.AfterFunc(holdTime, h.release)
	}
	h.records = append(h.records, r)
	h.bytes += len(r.Key) + len(r.Value)
	for _, header := range r.Headers {
		h.bytes += len(header.Key) + len(header.Value)
	}
	if !doubtful || len(h.records) >= holdRecords || h.bytes >= holdBytes {
		h.releaseLocked()
	}
}

// release sends the held records, and ends the hold.
func (h *hold) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.releaseLocked()
}

func (h *hold) releaseLocked() {
	for _, r := range h.records {
		h.send(r)
	}
	h.records, h.ended = nil, true
}

// discard forgets the held records.
func (h *hold) discard() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.records = nil
}
