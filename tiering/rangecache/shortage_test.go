package rangecache

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

func openWithoutDisk(t *testing.T) *Cache {
	return open(t, disktest.NewFault(disktest.NewCrash(1), disktest.FailFrom(0, disktest.OpCreate)))
}

// TestHoldersSeeAShortage (C12): Regions tell for how long another reader waits for their memory or their slot.
func TestHoldersSeeAShortage(t *testing.T) {
	for _, way := range []struct {
		read func(*Cache, context.Context, []Key, Source) ([]disk.Region, error)
		room int
	}{{(*Cache).Acquire, memoryChunks}, {(*Cache).Bypass, concurrentBypassReadsMax}} {
		synctest.Test(t, func(t *testing.T) {
			c, o := openWithoutDisk(t), newObject(1)
			read := func(i int) []disk.Region {
				regions, err := way.read(c, t.Context(), o.keys(i, 1), o)
				require.NoError(t, err)
				return regions
			}
			var held []disk.Region
			for i := range way.room {
				held = append(held, read(i)...)
			}
			pool := held[0].Pool()
			shortAfterAWhile := func() bool {
				time.Sleep(10 * time.Second)
				return pool.Short()
			}
			require.False(t, shortAfterAWhile())
			go func() { release(read(100)) }()
			require.True(t, shortAfterAWhile())
			release(held)
			require.False(t, shortAfterAWhile())
		})
	}
}

// TestIndexesLoadWithoutRoom: downloads that wait for their index leave it a slot.
func TestIndexesLoadWithoutRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := openWithoutDisk(t)
		o, index := newObject(1), newObject(2)
		defer release(hold(t, c, o, o.keys(0, keptChunks+1)))
		synctest.Wait()
		o.prepare = func(ctx context.Context) error {
			time.Sleep(time.Second) // all downloads have begun by then
			regions, err := c.Acquire(ctx, index.keys(0, 1), index)
			release(regions)
			return err
		}
		began := time.Now()
		var readers sync.WaitGroup
		for i := range 2 * downloadsWithoutRoomMax {
			readers.Go(func() { take(t, c, o, o.keys(100+i, 1)) })
		}
		readers.Wait()
		require.Equal(t, time.Second, time.Since(began))
	})
}
