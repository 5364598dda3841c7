package rangecache

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

// unwritable is a disk that takes no chunk file.
func unwritable() disk.FS {
	return disktest.NewFault(disktest.NewCrash(1), func(op disktest.Op) error {
		if op.Kind == disktest.OpWriteV {
			return syscall.EIO
		}
		return nil
	})
}

func TestAReplayWritesNothingAndFreesItsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, disktest.NewCrash(1)), newObject(1)
		for range 3 { // too large for the directory, so repeating it is no reason to write
			require.Equal(t, 100, replay(t, c, o, 0, 100))
		}
		require.EqualValues(t, testLimit, c.Stats().MemoryBytes)
		idle(c)
		require.Zero(t, c.Stats().MemoryBytes)
		require.Zero(t, c.counts.writtenBytes.Load())
	})
}

func TestReadersAtTheSamePlaceShareADownloadAndWriteNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, disktest.NewCrash(1)), newObject(1)
		for first := 0; first < 100; first += 5 {
			require.Equal(t, 5, replay(t, c, o, first, 5))
			time.Sleep(samePlaceTime / 2)
			require.Zero(t, replay(t, c, o, first, 5))
		}
		require.Zero(t, c.counts.writtenBytes.Load())
	})
}

func TestARangeThatIsAskedForAgainGetsAFile(t *testing.T) {
	for name, pause := range map[string]func(*Cache){
		"still in memory":      func(*Cache) { time.Sleep(samePlaceTime) },
		"after it left memory": idle,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, o := open(t, disktest.NewCrash(1)), newObject(1)
				replay(t, c, o, 0, 10)
				pause(c)
				replay(t, c, o, 0, 10)
				idle(c)
				require.Equal(t, InFile, c.Presence(o.keys(0, 10)))
				require.Zero(t, replay(t, c, o, 0, 10))
				require.Zero(t, c.Stats().MemoryBytes)
			})
		})
	}
}

func TestASlowReaderOfOneRangeDoesNotCountAsTwo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, disktest.NewCrash(1)), newObject(1)
		for range 5 {
			replay(t, c, o, 0, 1)
			c.MarkUnread(o.keys(0, 1))
			idle(c)
		}
		require.EqualValues(t, 1, o.opens.Load())
		require.Zero(t, c.counts.writtenBytes.Load())
	})
}

func TestReadersThatFollowEachOtherWriteAtALimitedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, disktest.NewCrash(1)), newObject(1)
		for first := 0; first < 400; first += 10 { // no time passes
			replay(t, c, o, first, 10)
			replay(t, c, newObject(2), first, memoryChunks-6)
			replay(t, c, o, first, 10)
		}
		require.Greater(t, c.counts.writtenBytes.Load(), int64(testLimit/2))
		require.LessOrEqual(t, c.counts.writtenBytes.Load(), int64(testLimit))
	})
}

func TestUnreadRangesOutliveReadOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, disktest.NewCrash(1)), newObject(1)
		require.Equal(t, 4, c.Prefetch(o.keys(0, 4), o))
		replay(t, c, o, 10, 2)
		c.MarkUnread(o.keys(10, 1))
		replay(t, c, o, 100, 40)
		idle(c)
		require.Equal(t, InMemory, c.Presence(append(o.keys(0, 4), o.keys(10, 1)...)))
		require.Equal(t, Missing, c.Presence(o.keys(11, 1)))

		c.Abandon(o.keys(0, 4))
		idle(c)
		require.EqualValues(t, chunk, c.Stats().MemoryBytes)
		replay(t, c, o, 0, 4)
		require.Zero(t, c.counts.writtenBytes.Load(), "nobody had read the abandoned ranges")

		time.Sleep(unreadProtectionTime)
		idle(c)
		idle(c)
		require.Zero(t, c.Stats().MemoryBytes)
		require.Equal(t, InFile, c.Presence(o.keys(10, 1)), "it waits for its slow reader on the disk")
	})
}

func TestWhatMemoryCannotKeepOverflowsToFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, disktest.NewCrash(1)), newObject(1)
		held := hold(t, c, o, o.keys(0, keptChunks))
		require.Equal(t, c.ReadAheadLimitBytes()/3, c.ReadAheadRoomBytes())
		c.Prefetch(o.keys(100, 5), o)
		synctest.Wait()
		require.Equal(t, InFile, c.Presence(o.keys(100, 5)))
		require.Equal(t, 40, replay(t, c, o, 200, 40), "clients that take no responses stop no reader")
		require.Zero(t, replay(t, c, o, 100, 5), "unread files outlive read ones")
		for i, r := range held {
			requireContent(t, o, o.keys(i, 1)[0], r)
		}
		release(held)
		require.Equal(t, c.ReadAheadLimitBytes(), c.ReadAheadRoomBytes())
	})
}

// C12: the ranges are in memory before the clients that take no responses ask for them.
func TestHoldingCachedRangesStopsNoDownload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, disktest.NewCrash(1)), newObject(1)
		replay(t, c, o, 0, memoryChunks)
		held := hold(t, c, o, o.keys(0, memoryChunks))
		require.EqualValues(t, memoryChunks, o.opens.Load())
		require.Equal(t, 10, replay(t, c, o, 100, 10))
		require.Len(t, held, memoryChunks)
		for i, r := range held {
			requireContent(t, o, o.keys(i, 1)[0], r)
		}
		release(held)
	})
}

func TestWithoutRoomNothingIsDownloadedForNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, unwritable()), newObject(1)
		c.Prefetch(o.keys(0, memoryChunks), o)
		synctest.Wait()
		o.opened = func(int64, int64) error { time.Sleep(time.Second); return nil } // on the fake clock
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		var readers sync.WaitGroup
		for i := range 50 {
			c.Prefetch(o.keys(200+i, 1), o)
			readers.Go(func() {
				if _, err := c.Acquire(ctx, o.keys(100+i, 1), o); err == nil {
					t.Error("the reader did not give up")
				}
			})
		}
		readers.Wait()
		time.Sleep(time.Minute)
		require.EqualValues(t, 1+downloadsWithoutRoomMax, o.opens.Load())
	})
}

func TestWaitsForMemoryOnlyWithNothingInHand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, unwritable()), newObject(1)
		all := hold(t, c, o, o.keys(0, 100))
		require.Len(t, all, memoryChunks, "the rest found no room")

		got := make(chan int)
		go func() { got <- take(t, c, o, o.keys(200, 2)) }()
		synctest.Wait()
		select {
		case <-got:
			t.Fatal("there is no room")
		default:
		}
		require.Equal(t, 1, take(t, c, o, append(o.keys(0, 1), o.keys(200, 1)...)),
			"a reader that holds a range does not wait")

		all[0].Release()
		require.Equal(t, 1, <-got)
		release(all[1:])
	})
}

func TestWithoutADiskAReaderGoesBeforeReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := open(t, unwritable()), newObject(1)
		c.Prefetch(o.keys(0, 2*memoryChunks), o)
		synctest.Wait()
		require.Equal(t, InMemory, c.Presence(o.keys(0, memoryChunks)), "read-ahead evicts no unread range")
		require.Equal(t, 40, replay(t, c, o, 100, 40))
		require.Zero(t, c.counts.fillErrors.Load())
	})
}

func TestHeldRangeOutlivesDiscardAndClose(t *testing.T) {
	c, o := open(t, disktest.NewCrash(1)), newObject(1)
	held := hold(t, c, o, o.keys(0, 2))
	take(t, c, o, o.keys(5, 2))
	c.Discard(o.keys(0, 1)[0])
	require.Equal(t, Missing, c.Presence(o.keys(0, 1)))
	require.NoError(t, c.Close())
	require.EqualValues(t, 2*chunk, c.Stats().MemoryBytes)
	for i, r := range held {
		requireContent(t, o, o.keys(i, 1)[0], r)
	}
	release(held)
	require.Zero(t, c.Stats().MemoryBytes)
}

// C1, C3, C10: readers hold, cancel, prefetch and discard ranges of several sizes.
func TestLimitsAreNeverPassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := disktest.NewCrash(1)
		var mostOnDisk atomic.Int64
		c := open(t, disktest.NewFault(inner, func(disktest.Op) error {
			n := dirBytes(inner)
			for old := mostOnDisk.Load(); n > old && !mostOnDisk.CompareAndSwap(old, n); {
				old = mostOnDisk.Load()
			}
			return nil
		}))
		var readers sync.WaitGroup
		for i := range 8 {
			readers.Go(func() {
				rng := rand.New(rand.NewPCG(7, uint64(i)))
				for range 100 {
					readAtRandom(t, c, rng)
					if used := c.Stats().MemoryBytes; used > testLimit {
						t.Errorf("%d bytes in memory", used)
					}
				}
			})
		}
		readers.Wait()
		require.LessOrEqual(t, mostOnDisk.Load(), int64(testLimit))
		require.Greater(t, mostOnDisk.Load(), int64(testLimit)*3/4, "the test fills the directory")
		require.Positive(t, c.counts.evictions.Load())
		require.Positive(t, c.counts.overflows.Load())
		require.NoError(t, c.Close())
		require.Zero(t, c.Stats().MemoryBytes)
		require.Zero(t, c.Stats().PinnedBytes)
		require.Zero(t, c.memory.neededBytes()+c.memory.downloadingBytes+c.memory.copyingBytes)
	})
}

func readAtRandom(t *testing.T, c *Cache, rng *rand.Rand) {
	o := newObject(byte(rng.IntN(3)))
	delay := time.Duration(rng.IntN(100)) * time.Millisecond
	o.opened = func(int64, int64) error { time.Sleep(delay); return nil } // on the fake clock
	keys := o.keys(rng.IntN(20), 1+rng.IntN(4))
	keys[len(keys)-1].Bytes += int64(o.id[0]) * 10_000
	switch rng.IntN(8) {
	case 0, 1:
		c.Prefetch(keys, o)
	case 2:
		c.Discard(keys[0])
		c.Trim()
	default:
		ctx, cancel := context.WithTimeout(context.Background(), 80*time.Millisecond)
		defer cancel()
		regions, _ := c.Acquire(ctx, keys, o) // a timeout is part of the test
		time.Sleep(time.Duration(rng.IntN(3000)) * time.Millisecond)
		for i, r := range regions {
			requireContent(t, o, keys[i], r)
		}
		release(regions)
	}
}
