package rangecache

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	testDir   = "/cache"
	chunk     = 16 << 10
	testLimit = MinLimitBytes
	// memoryChunks fit in the memory, and keptChunks of them may be needed by readers.
	memoryChunks = testLimit / chunk
	keptChunks   = memoryChunks / 4 * 3
)

// object is a Source over bytes that a function gives.
type object struct {
	id      cluster.SegmentID
	opens   atomic.Int64
	opened  func(position, bytes int64) error     // before each open; may be nil
	body    func(position int64, b []byte) []byte // changes what is served; may be nil
	prepare func(context.Context) error           // may be nil
	retries bool
}

var errBadBytes = errors.New("bytes do not match")

func newObject(n byte) *object {
	o := &object{}
	o.id[0] = n
	return o
}

const patternBytes = 1_000_003

var pattern = func() []byte {
	rng := rand.New(rand.NewPCG(3, 4))
	b := make([]byte, patternBytes, 2*patternBytes)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return append(b, b...)
}()

// content returns n bytes of an object, to be changed at will.
func content(id cluster.SegmentID, position, n int64) []byte {
	at := (position + int64(id[0])*77) % patternBytes
	return bytes.Clone(pattern[at : at+n])
}

func (o *object) Prepare(ctx context.Context, _ int64) error {
	if o.prepare == nil {
		return nil
	}
	return o.prepare(ctx)
}

func (o *object) Open(ctx context.Context, position, n int64) (io.ReadCloser, error) {
	o.opens.Add(1)
	if o.opened != nil {
		if err := o.opened(position, n); err != nil {
			return nil, err
		}
	}
	b := content(o.id, position, n)
	if o.body != nil {
		b = o.body(position, b)
	}
	return io.NopCloser(bytes.NewReader(b)), ctx.Err()
}

func (o *object) Check(position int64, data []byte) error {
	if !bytes.Equal(data, content(o.id, position, int64(len(data)))) {
		return errBadBytes
	}
	return nil
}

func (o *object) Retriable(error) bool { return o.retries }

func (o *object) keys(first, n int) []Key {
	keys := make([]Key, n)
	for i := range keys {
		keys[i] = Key{Object: o.id, Position: int64(first+i) * chunk, Bytes: chunk}
	}
	return keys
}

func open(t *testing.T, fs disk.FS) *Cache {
	t.Helper()
	return openWith(t, testConfig(fs))
}

func testConfig(fs disk.FS) Config {
	return Config{FS: fs, Dir: testDir, LimitBytes: testLimit, MemoryLimitBytes: testLimit}
}

func openWith(t *testing.T, cfg Config) *Cache {
	t.Helper()
	c, err := Open(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

func requireContent(t *testing.T, o *object, k Key, r disk.Region) {
	t.Helper()
	got := make([]byte, r.Bytes)
	_, err := r.ReadAt(got, 0)
	require.NoError(t, err)
	require.True(t, bytes.Equal(content(o.id, k.Position, k.Bytes), got), "content of %v", k)
}

// take acquires, compares and releases.
func take(t *testing.T, c *Cache, o *object, keys []Key) int {
	t.Helper()
	regions, err := c.Acquire(context.Background(), keys, o)
	require.NoError(t, err)
	for i, r := range regions {
		requireContent(t, o, keys[i], r)
		r.Release()
	}
	return len(regions)
}

// replay reads ranges one after the other, and returns how many it downloaded. It needs a synctest bubble.
func replay(t *testing.T, c *Cache, o *object, first, n int) (downloads int) {
	t.Helper()
	before := o.opens.Load()
	for _, k := range o.keys(first, n) {
		take(t, c, o, []Key{k})
		synctest.Wait()
	}
	return int(o.opens.Load() - before)
}

// idle waits on the fake clock until the ranges that were read have left the memory.
func idle(c *Cache) {
	time.Sleep(memoryIdleTime)
	c.Trim()
	synctest.Wait()
}

// putInFiles reads ranges twice, and leaves them only in files.
func putInFiles(t *testing.T, c *Cache, o *object, first, n int) {
	t.Helper()
	for i := range n {
		for range 2 {
			replay(t, c, o, first+i, 1)
			idle(c)
		}
	}
}

func hold(t *testing.T, c *Cache, o *object, keys []Key) []disk.Region {
	t.Helper()
	regions, err := c.Acquire(context.Background(), keys, o)
	require.NoError(t, err)
	return regions
}

func release(regions []disk.Region) {
	for _, r := range regions {
		r.Release()
	}
}

// dirBytes measures the directory's files and their names.
func dirBytes(fs disk.FS) int64 {
	names, err := fs.List(testDir)
	if err != nil {
		return 0
	}
	total := int64(blockBytes)
	for _, name := range names {
		if info, err := fs.Stat(path.Join(testDir, name)); err == nil {
			total += (info.Bytes+blockBytes-1)/blockBytes*blockBytes + int64(len(name))
		}
	}
	return total
}

func TestAdjacentRangesComeInOneReadAndStay(t *testing.T) {
	c, o := open(t, disktest.NewCrash(1)), newObject(1)
	require.Equal(t, 3, take(t, c, o, o.keys(0, 3)))
	require.EqualValues(t, 1, o.opens.Load())
	require.Equal(t, 3, take(t, c, o, o.keys(0, 3)))
	require.EqualValues(t, 1, o.opens.Load(), "all cached")

	require.Equal(t, 1, take(t, c, o, o.keys(4, 1)))
	require.Equal(t, 4, take(t, c, o, o.keys(2, 4)), "one before, one after a cached range are missing")
	require.EqualValues(t, 4, o.opens.Load())
	s := c.Stats()
	require.EqualValues(t, 6*chunk, s.MemoryBytes)
	require.EqualValues(t, cacheDirOverheadBytes, s.Bytes)
	require.Zero(t, s.MemoryPinnedBytes)
}

func TestOneFillForManyReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, disktest.NewCrash(1)), newObject(1)
		gate := make(chan struct{})
		o.opened = func(int64, int64) error { <-gate; return nil }
		var readers sync.WaitGroup
		for range 8 {
			readers.Go(func() { take(t, c, o, o.keys(0, 2)) })
		}
		synctest.Wait()
		close(gate)
		readers.Wait()
		require.EqualValues(t, 1, o.opens.Load())
	})
}

func TestFillOutlivesItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, disktest.NewCrash(1)), newObject(1)
		// a slow store, on the fake clock
		o.opened = func(int64, int64) error { time.Sleep(1900 * time.Millisecond); return nil }
		polls := 0
		for {
			polls++
			ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
			regions, err := c.Acquire(ctx, o.keys(0, 2), o)
			cancel()
			if err == nil {
				require.Len(t, regions, 2)
				for _, r := range regions {
					r.Release()
				}
				break
			}
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		require.Equal(t, 4, polls)
		require.EqualValues(t, 1, o.opens.Load())
	})
}

func TestBadBytesAreNeverVisible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := disktest.NewCrash(1)
		c, o := open(t, fs), newObject(1)
		o.body = func(position int64, b []byte) []byte { b[chunk+5-position] ^= 1; return b }
		regions, err := c.Acquire(context.Background(), o.keys(0, 2), o)
		require.NoError(t, err)
		require.Len(t, regions, 1, "the second one is bad")
		regions[0].Release()
		o.body = func(_ int64, b []byte) []byte { b[5] ^= 1; return b }
		_, err = c.Acquire(context.Background(), o.keys(1, 1), o)
		require.ErrorIs(t, err, errBadBytes)
		require.EqualValues(t, chunk, c.Stats().MemoryBytes)

		// A body cut short once is read on from where it broke off.
		o.retries, o.opens = true, atomic.Int64{}
		o.body = func(_ int64, b []byte) []byte {
			if o.opens.Load() == 1 {
				return b[:chunk+100]
			}
			return b
		}
		require.Equal(t, 3, take(t, c, o, o.keys(10, 3)))
		require.EqualValues(t, 2, o.opens.Load())

		o.body = func(_ int64, b []byte) []byte { return b[:100] }
		o.opens = atomic.Int64{}
		_, err = c.Acquire(context.Background(), o.keys(20, 3), o)
		require.ErrorIs(t, err, io.ErrUnexpectedEOF)
		require.EqualValues(t, 4, o.opens.Load(), "bounded")
	})
}

func TestWhatCannotFitIsReadAround(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := disktest.NewCrash(1)
		c, o := open(t, fs), newObject(1)
		large := []Key{
			{Object: o.id, Position: 0, Bytes: testLimit + 1}, {Object: o.id, Position: testLimit + 1, Bytes: 10},
		}
		_, err := c.Acquire(context.Background(), large, o)
		require.ErrorIs(t, err, ErrTooLarge)
		var all [][]disk.Region
		for range concurrentBypassReadsMax {
			regions, err := c.Bypass(context.Background(), large, o)
			require.NoError(t, err)
			requireContent(t, o, large[0], regions[0])
			requireContent(t, o, large[1], regions[1])
			all = append(all, regions)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, err = c.Bypass(ctx, large, o)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		for _, regions := range all {
			for _, r := range regions {
				r.Release()
			}
		}
		o.body = func(_ int64, b []byte) []byte { b[5] ^= 1; return b }
		for range concurrentBypassReadsMax + 1 {
			_, err = c.Bypass(context.Background(), large, o)
			require.ErrorIs(t, err, errBadBytes)
		}
	})
}

func TestCloseEndsFills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := Open(Config{FS: disktest.NewCrash(1), Dir: testDir, LimitBytes: testLimit})
		require.NoError(t, err)
		o := &blocking{object: newObject(1)}
		got := make(chan error)
		go func() {
			_, err := c.Acquire(context.Background(), o.keys(0, 1), o)
			got <- err
		}()
		synctest.Wait()
		require.NoError(t, c.Close())
		require.ErrorIs(t, <-got, context.Canceled)
		require.Zero(t, c.Prefetch(o.keys(0, 1), o))
	})
}

// blocking is a store that hangs until the request is cancelled.
type blocking struct{ *object }

func (b *blocking) Open(ctx context.Context, _, _ int64) (io.ReadCloser, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestFileNames(t *testing.T) {
	k := Key{Object: cluster.NewSegmentID(), Position: 1 << 40, Bytes: 77}
	name := fileName(k, 9)
	got, serial, ok := parseFileName(name)
	require.True(t, ok)
	require.Equal(t, k, got)
	require.EqualValues(t, 9, serial)
	for _, bad := range []string{
		"", ".chunk", "x.chunk", name + ".chunk", name[:len(name)-1], "0" + name, ".lock",
		fileName(Key{Object: k.Object}, 1),
	} {
		_, _, ok := parseFileName(bad)
		require.False(t, ok, bad)
	}
}

func FuzzTrailer(f *testing.F) {
	k := Key{Position: 5, Bytes: 9}
	f.Add(encodeTrailer(k, 77))
	f.Fuzz(func(t *testing.T, b []byte) {
		crc, err := checkTrailer(b, k)
		if err != nil {
			require.ErrorIs(t, err, errBadChunkFile)
			return
		}
		require.Equal(t, encodeTrailer(k, crc), b)
	})
}
