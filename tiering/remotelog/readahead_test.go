package remotelog_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/objstore"
	"strandline/tiering/rangecache"
	"strandline/tiering/remotelog"
)

const (
	mib        = 1 << 20
	roundTrip  = 30 * time.Millisecond
	streamRate = 80e6
)

// distant answers after a round trip, and sends each stream at streamRate, on the fake clock.
type distant struct {
	objstore.Store
	gets, bytes atomic.Int64
	down        atomic.Bool
}

func (d *distant) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	time.Sleep(roundTrip)
	if d.down.Load() {
		return nil, errors.New("the store is down")
	}
	d.gets.Add(1)
	d.bytes.Add(n)
	r, err := d.Store.Get(ctx, key, off, n)
	return stream{r}, err
}

type stream struct{ io.ReadCloser }

func (s stream) Read(p []byte) (int, error) {
	n, err := s.ReadCloser.Read(p)
	time.Sleep(time.Duration(float64(n) / streamRate * float64(time.Second)))
	return n, err
}

// farWorld runs f with a distant store. The store's own calls stay free for the set-up.
func farWorld(t *testing.T, cacheBytes int64, f func(*world, *distant)) {
	synctest.Test(t, func(t *testing.T) {
		d := new(distant)
		w := newWorld(t, cacheBytes, func(c *remotelog.Config) { d.Store, c.Store = c.Store.(*store).Store, d })
		f(w, d)
	})
}

// objects returns a partition of n tiered objects, each of about the size.
func (w *world) objects(number int32, n, size int) *tiertest.Replica {
	const valueBytes = 20_000
	r := tiertest.NewReplica(w.fs, w.catalog, "orders", number)
	for range n {
		r.AddSegment(max(1, size/(3*valueBytes)), min(valueBytes, size/3))
	}
	w.tier(r)
	return r
}

// consumer fetches 1 MiB at a time, and pauses after each answer.
type consumer struct {
	w         *world
	r         *tiertest.Replica
	pause     time.Duration
	localFrom cluster.Offset
	maxWait   time.Duration // 0: none

	offset cluster.Offset
	bytes  int64
}

func (c *consumer) fetch() error {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(c.maxWait, time.Hour))
	defer cancel()
	s, err := c.w.log.Read(ctx, c.r.TP, partition.RemoteRead{
		Offset:      c.offset,
		Bound:       noBound,
		MaxBytes:    mib,
		MinOneBatch: true,
		LocalFrom:   c.localFrom,
	})
	for _, region := range s.Regions {
		region.Release()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		time.Sleep(c.pause)
		return nil
	}
	if err == nil {
		c.offset, c.bytes = s.NextOffset, c.bytes+int64(s.Bytes)
		time.Sleep(c.pause)
	}
	return err
}

// readTo reads until it has n bytes in all, or has left the tier. It returns bytes a second.
func (c *consumer) readTo(n int64) float64 {
	began, before := time.Now(), c.bytes
	end, _ := c.w.log.RemoteEndOffset(c.r.TP)
	for c.bytes < n && c.offset < end && (c.localFrom == 0 || c.offset < c.localFrom) {
		if err := c.fetch(); err != nil {
			c.w.t.Error(err)
			break
		}
	}
	return float64(c.bytes-before) / time.Since(began).Seconds()
}

const all = 1 << 60

// plainRate is what 16 GETs of a size at a time bring.
func plainRate(size int) float64 {
	return 16 * float64(size) / (roundTrip.Seconds() + float64(size)/streamRate)
}

func TestOneReaderKeepsUpWithPlainGets(t *testing.T) {
	for _, c := range []struct{ objects, size int }{{3, 64 * mib}, {24, 8 * mib}, {100, mib}, {500, 10_000}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			farWorld(t, 1<<30, func(w *world, d *distant) {
				reader := consumer{w: w, r: w.objects(0, c.objects, c.size)}
				reader.readTo(int64(min(16*mib, 16*c.size))) // the window opens
				rate := reader.readTo(all)
				t.Logf("%.2f of plain GETs, %d GETs", rate/plainRate(min(c.size, 8*mib)), d.gets.Load())
				require.Greater(t, rate, 0.5*plainRate(min(c.size, 8*mib)))
				require.Less(t, w.cache.Stats().Bytes, int64(mib), "the replay is not written to the disk")
				require.Less(t, float64(d.bytes.Load()), 1.1*float64(reader.bytes))
				if c.size <= mib {
					require.EqualValues(t, c.objects, d.gets.Load(), "a small object takes one GET")
				}
			})
		})
	}
}

func TestTheWindowFollowsTheReader(t *testing.T) {
	farWorld(t, 1<<30, func(w *world, d *distant) {
		reader := consumer{w: w, r: w.objects(0, 10, 16*mib), pause: time.Second}
		ahead := func() int64 {
			time.Sleep(time.Second)
			return d.bytes.Load() - reader.bytes
		}
		require.NoError(t, reader.fetch())
		require.LessOrEqual(t, d.bytes.Load(), int64(mib+mib/2), "one cold fetch")
		reader.readTo(20 * mib)
		require.Less(t, ahead(), int64(5*mib), "a slow reader")

		reader.pause = 0
		reader.readTo(40 * mib)
		require.Greater(t, ahead(), int64(30*mib), "it has waited for the store")

		reader.pause = time.Second
		reader.readTo(140 * mib)
		require.Less(t, ahead(), int64(8*mib), "slow again")
	})
}

// The readers have less room each than 200 have in the default memory and directory.
func TestManyReadersWasteNothing(t *testing.T) {
	farWorld(t, 24*mib, func(w *world, d *distant) {
		readers := make([]consumer, 20)
		for i := range readers {
			readers[i] = consumer{w: w, r: w.objects(int32(i), 2, 6*mib), pause: time.Duration(i*i) * 10 * time.Millisecond}
			if i%2 == 1 {
				readers[i].maxWait = roundTrip / 3
			}
		}
		var running sync.WaitGroup
		for i := range readers {
			running.Go(func() { readers[i].readTo(all) })
		}
		running.Wait()
		var read int64
		for _, r := range readers {
			read += r.bytes
		}
		require.Less(t, float64(d.bytes.Load()), 1.05*float64(read))
	})
}

func TestTheBudgetIsSharedAndComesBack(t *testing.T) {
	farWorld(t, 32*mib, func(w *world, _ *distant) {
		first, second := consumer{w: w, r: w.objects(0, 3, 48*mib)}, consumer{w: w, r: w.objects(1, 3, 48*mib)}
		first.readTo(20 * mib)
		alone := first.readTo(50 * mib)

		var running sync.WaitGroup
		var rates [2]float64
		running.Go(func() { first.readTo(80 * mib); rates[0] = first.readTo(120 * mib) })
		running.Go(func() { second.readTo(20 * mib); rates[1] = second.readTo(60 * mib) })
		running.Wait()
		t.Logf("%.0f bytes a second alone, and %.0f together", alone, rates)
		require.InEpsilon(t, rates[0], rates[1], 0.35, "the first reader had the whole budget")

		time.Sleep(6 * time.Second) // the first one has left
		second.readTo(100 * mib)
		require.Greater(t, second.readTo(130*mib), 0.8*alone)
	})
}

func TestNothingIsReadAheadPastTheLocalLog(t *testing.T) {
	farWorld(t, 1<<30, func(w *world, d *distant) {
		r := w.objects(0, 3, 32*mib)
		seam := r.Segments()[1]
		reader := consumer{w: w, r: r, localFrom: (seam.Base + seam.Next) / 2}
		reader.readTo(all)
		time.Sleep(time.Second)
		require.Less(t, d.bytes.Load(), reader.bytes+2*mib)
	})
}

func TestReadingAheadResumesAfterAnOutage(t *testing.T) {
	farWorld(t, 1<<30, func(w *world, d *distant) {
		reader := consumer{w: w, r: w.objects(0, 4, 48*mib)}
		reader.readTo(10 * mib)
		d.down.Store(true)
		for reader.fetch() == nil {
			require.Less(t, reader.bytes, int64(80*mib))
		}
		time.Sleep(time.Second)
		d.down.Store(false)
		require.Greater(t, reader.readTo(all), 3*streamRate)
	})
}

// A fetch is read again when its answer was dropped, and two groups may read in step.
func TestRepeatedReadsKeepTheWindow(t *testing.T) {
	farWorld(t, 1<<30, func(w *world, _ *distant) {
		reader := consumer{w: w, r: w.objects(0, 2, 48*mib)}
		began := time.Now()
		for reader.bytes < 70*mib {
			again := reader
			require.NoError(t, errors.Join(again.fetch(), reader.fetch()))
		}
		require.Greater(t, float64(reader.bytes)/time.Since(began).Seconds(), 2*streamRate)
	})
}

func TestAFailedCacheDiskDoesNotMultiplyDownloads(t *testing.T) {
	farWorld(t, 1<<30, func(w *world, d *distant) {
		reader := consumer{w: w, r: w.objects(0, 1, 48*mib)}
		w.close()
		fault := disktest.NewFault(w.fs, nil)
		var err error
		w.cache, err = rangecache.Open(rangecache.Config{FS: fault, Dir: cacheDir, LimitBytes: 1 << 30})
		require.NoError(t, err)
		w.cfg.Cache = w.cache
		w.log = remotelog.New(w.cfg)
		fault.SetInjector(func(op disktest.Op) error {
			if op.Kind == disktest.OpCreate {
				return disktest.ErrInjected
			}
			return nil
		})
		reader.readTo(all)
		require.Less(t, float64(d.bytes.Load()), 1.05*float64(reader.bytes))
	})
}

func TestSmallObjectsDoNotCostARoundTripToTheBrokerEach(t *testing.T) {
	farWorld(t, 1<<30, func(w *world, d *distant) {
		const objects, size = 1000, 20_000
		reader := consumer{w: w, r: w.objects(0, objects, size), pause: 10 * time.Millisecond}
		require.Greater(t, reader.readTo(all), plainRate(size))
		require.EqualValues(t, objects, d.gets.Load())
	})
}

func TestAReaderThatLeavesGivesItsMemoryBack(t *testing.T) {
	farWorld(t, 32*mib, func(w *world, _ *distant) {
		w.log.Start()
		reader := consumer{w: w, r: w.objects(0, 4, 12*mib)}
		reader.readTo(20 * mib)
		time.Sleep(time.Second)
		require.Greater(t, w.cache.Stats().MemoryBytes, int64(24*mib))
		time.Sleep(25 * time.Second)
		require.Zero(t, w.cache.Stats().MemoryBytes)
		require.Less(t, w.cache.Stats().Bytes, int64(mib), "its read-ahead is not written to the disk")
	})
}
