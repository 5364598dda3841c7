package rangecache

import (
	"context"
	"sync/atomic"

	"strandline/internal/disk"
)

// concurrentBypassReadsMax bounds the concurrent reads that bypass the cache, and so their memory.
const concurrentBypassReadsMax = 2

// Bypass reads and checks adjacent ranges of one object in memory, and returns a
// Region for each key. It serves a batch or an index that the cache has no room for.
// It waits while the Regions of concurrentBypassReadsMax calls are in use.
func (c *Cache) Bypass(ctx context.Context, keys []Key, src Source) ([]disk.Region, error) {
	if err := src.Prepare(ctx, keys[len(keys)-1].End()); err != nil {
		return nil, err
	}
	if err := c.takeBypassSlot(ctx); err != nil {
		return nil, err
	}
	c.counts.bypasses.Add(1)
	regions, err := c.readUncached(ctx, keys, src)
	if err != nil {
		<-c.bypassSlots
	}
	return regions, err
}

func (c *Cache) takeBypassSlot(ctx context.Context) error {
	select {
	case c.bypassSlots <- struct{}{}:
		return nil
	default:
	}
	c.bypassPool.BeginWait()
	defer c.bypassPool.EndWait()
	select {
	case c.bypassSlots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Cache) readUncached(ctx context.Context, keys []Key, src Source) ([]disk.Region, error) {
	body, err := src.Open(ctx, keys[0].Position, keys[len(keys)-1].End()-keys[0].Position)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	data := make([][]byte, len(keys))
	for i, k := range keys {
		data[i] = make([]byte, k.Bytes)
		if err := readChunk(body, data[i], k.Position, src); err != nil {
			return nil, err
		}
	}
	regions := make([]disk.Region, len(keys))
	used := newCountdown(len(keys), func() { <-c.bypassSlots })
	for i, d := range data {
		regions[i] = c.bypassPool.Region(d, used.done)
	}
	return regions, nil
}

// countdown calls f at the n-th call of done.
type countdown struct {
	left atomic.Int64
	f    func()
}

func newCountdown(n int, f func()) *countdown {
	c := &countdown{f: f}
	c.left.Store(int64(n))
	return c
}

func (c *countdown) done() {
	if c.left.Add(-1) == 0 {
		c.f()
	}
}
