package queuecoord

import (
	"context"
	"slices"
	"time"

	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

const (
	// loadWaitMin is the minimum time that a fetch waits for a queue to load. It waits because a client may assume, after
	// its first response, that it will receive all records produced from then on.
	loadWaitMin = time.Second
	// remoteWaitMin is the minimum time that a fetch waits for a remote read, which may find its bytes cached.
	remoteWaitMin = 10 * time.Millisecond
)

// FetchLimits bounds the records and bytes that a share fetch acquires.
type FetchLimits struct {
	// Records is rounded up to the end of a batch, unless Exact is set.
	Records int64
	Exact   bool
	// Bytes is exceeded only by the first batch, and only with MinOneBatch.
	Bytes       int
	MinOneBatch bool

	responseHasRecords bool // the response already has records of another partition
}

// Records holds the records that a share fetch has acquired in one partition. The caller must release the regions.
type Records struct {
	Regions    []disk.Region
	Bytes      int
	Tier       partition.Tier
	Deliveries []queue.Delivery
}

// FetchPartition is one partition of a Fetch.
type FetchPartition struct {
	cluster.TopicPartition
	Records
	Err error
	// Traffic counts the replica's bytes in and out. It is set only if records were acquired.
	Traffic *partition.Traffic

	sessionSlot
}

// Quota limits the bytes that a fetch acquires; *quota.Client implements it. Records are charged before they are
// locked, because locked records must be sent.
type Quota interface {
	// ChargeFetch charges a response's first records, and ExtendFetch its further ones. Both report whether they did.
	ChargeFetch(bytes int) bool
	ExtendFetch(bytes int) bool
	RefundFetch(bytes int)
}

// Fetch is one request for records. The caller sets its exported fields.
type Fetch struct {
	// Verify is partition.ReadRequest.Verify for the records that the fetch acquires.
	Verify   bool
	Parts    []*FetchPartition
	Want     FetchLimits
	MinBytes int
	Quota    Quota
	Deadline time.Time
	// Draining ends the wait when it is closed.
	Draining <-chan struct{}
	// Attempt wraps each attempt to acquire records. It may first set Err on partitions to exclude them.
	Attempt func(attempt func())

	session   *Session
	wake      chan struct{} // capacity 1; wakes the waiting fetch
	overQuota bool          // Quota has refused records, so the fetch ends
	excerpts  excerpter
}

// charge charges records that the fetch is about to acquire, and reports whether its quota allows them.
func (f *Fetch) charge(bytes int, want FetchLimits) bool {
	if want.responseHasRecords {
		f.overQuota = !f.Quota.ExtendFetch(bytes)
	} else {
		f.overQuota = !f.Quota.ChargeFetch(bytes)
	}
	return !f.overQuota
}

// Fetch blocks until it has acquired records, one of the partitions has failed, the quota is used up, or the
// deadline has passed.
func (s *Session) Fetch(ctx context.Context, f *Fetch) {
	f.session, f.wake = s, make(chan struct{}, 1)
	for _, p := range f.Parts {
		p.sessionSlot, p.Err = s.openSlot(p.TopicPartition)
		if p.reader != nil {
			p.reader.update(func() { p.reader.waitingFetches = append(p.reader.waitingFetches, f) })
		}
	}
	defer func() {
		for _, p := range f.Parts {
			if t := p.reader; t != nil {
				t.update(func() {
					t.waitingFetches = slices.DeleteFunc(t.waitingFetches, func(other *Fetch) bool { return other == f })
				})
			}
		}
	}()
	began := time.Now()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for draining, over := false, false; ; {
		late := draining || !time.Now().Before(f.Deadline)
		f.Attempt(func() { over = f.tryAcquire(ctx, late) })
		if over || draining {
			return
		}
		left := max(time.Until(f.Deadline), f.minWait()-time.Since(began))
		if late && left <= 0 {
			return
		}
		timer.Reset(left)
		select {
		case <-f.wake:
		case <-timer.C:
		case <-f.Draining:
			draining = true
		case <-ctx.Done():
			return
		}
	}
}

// minWait returns the least time that the fetch waits.
func (f *Fetch) minWait() (least time.Duration) {
	for _, p := range f.Parts {
		if t := p.reader; t != nil {
			t.mu.Lock()
			if !*p.checked {
				least = loadWaitMin
			} else if t.paused || t.ready() {
				least = max(least, remoteWaitMin)
			}
			t.mu.Unlock()
		}
	}
	return least
}

// waitsForMinBytes reports whether the partitions hold less than MinBytes, and one response could take all of that.
func (f *Fetch) waitsForMinBytes(open []*FetchPartition) bool {
	if f.MinBytes <= 1 {
		return false
	}
	var bytes int
	var offsets int64
	for _, p := range open {
		b := p.reader.measureBacklog(f.MinBytes)
		bytes += b.bytes
		offsets += b.offsets
		if b.more || bytes >= f.MinBytes || offsets > f.Want.Records {
			return false
		}
	}
	return true
}

// tryAcquire acquires the available records, and reports whether the fetch should respond now.
func (f *Fetch) tryAcquire(ctx context.Context, pastDeadline bool) (respondNow bool) {
	open := make([]*FetchPartition, 0, len(f.Parts))
	for _, p := range f.Parts {
		if t := p.reader; t != nil && p.Err == nil {
			t.mu.Lock()
			if p.Err = t.err; p.Err == nil && *p.checked && t.ready() {
				open = append(open, p)
			}
			t.mu.Unlock()
		}
		respondNow = respondNow || p.Err != nil
	}
	if !pastDeadline && !respondNow && f.waitsForMinBytes(open) {
		return false
	}
	want := f.Want
	for _, p := range open {
		if f.overQuota || want.Records <= 0 || (want.Bytes <= 0 && !want.MinOneBatch) {
			break
		}
		if p.Records, p.Err = p.reader.acquire(ctx, f, want); p.Bytes == 0 && p.Err == nil {
			continue
		}
		f.session.markAcquired(p.TopicPartition)
		for _, d := range p.Deliveries {
			want.Records, want.responseHasRecords = want.Records-int64(d.End-d.First), true
			if d.Count > 1 && d.MustBeSentAlone(p.reader.q.Settings(p.reader.key.Group).DeliveryLimit) {
				want.Records = 0
			}
		}
		want.Bytes, want.MinOneBatch = want.Bytes-p.Bytes, want.MinOneBatch && p.Bytes == 0
		p.Traffic, respondNow = p.reader.replica.Traffic(), true
	}
	return respondNow || f.overQuota
}
