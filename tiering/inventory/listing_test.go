package inventory

import (
	"context"
	"iter"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/objstore"
)

func TestAWalkHoldsFewObjectsAtATime(t *testing.T) {
	const partitions, objects, listedMax = 40, 50, 30
	for _, failure := range []error{nil, objstore.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			s, listed := inventorytest.NewSource(t), new(atomic.Int64)
			for n := range int32(partitions) {
				s.At("t", n).Fill("t", objects-1)
			}
			s.Writer.Store = countingStore{s.Writer.Store, listed}
			var loaded atomic.Int64
			proceed, ended := make(chan struct{}), make(chan error)
			walk := NewPartitionWalk(s.Writer, func(_ context.Context, p *LoadedPartition) error {
				loaded.Add(int64(p.Sizes.Len()))
				<-proceed
				return failure
			})
			walk.listed = NewListingLimit(listedMax)
			walk.loaded = NewLoadLimit(2 * objects)
			shards := ShardPrefixes(s.Writer.Layout)
			go func() { ended <- walk.Run(t.Context(), shards) }()
			synctest.Wait()
			require.EqualValues(t, 2*objects, loaded.Load())
			require.LessOrEqual(t, int(listed.Load()), 3*objects+listedMax+len(shards))
			close(proceed)
			require.Equal(t, failure, <-ended)
			if failure == nil {
				require.EqualValues(t, partitions*objects, loaded.Load())
			}
		})
	}
}

func TestSkimmingFindsEachPartitionOnce(t *testing.T) {
	s := inventorytest.NewSource(t)
	var want, found []int32
	for n, objects := range []cluster.Offset{1, keysPerListPage - 1, 3, keysPerListPage + 1, 600, 600} {
		s.At("t", int32(n)).Fill("t", objects)
		want = append(want, int32(n))
	}
	visit := func(tp cluster.TopicPartition, _ objstore.Info) { found = append(found, tp.Partition) }
	require.NoError(t, SkimPartitions(t.Context(), s.Writer, s.Writer.Layout.Root(), visit))
	require.ElementsMatch(t, want, found)
}

func TestComparisonsHoldFewObjectsAtATime(t *testing.T) {
	const partitions, objects, listedMax = 8, 50, 30
	for _, failure := range []error{nil, objstore.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			s, listed := inventorytest.NewSource(t), new(atomic.Int64)
			w := s.Writer
			w.Store = countingStore{w.Store, listed}
			caughtUp, results := make(chan error), make(chan bool)
			catchUp := func(context.Context) error { return <-caughtUp }
			limit := NewListingLimit(listedMax)
			for n := range int32(partitions) {
				part := s.At("t", n)
				part.Fill("t", objects-1)
				go func() {
					ahead, _ := CompareWithStore(t.Context(), w, emptyCatalog{}, catchUp, part.TP, 0, limit)
					results <- ahead
				}()
			}
			synctest.Wait()
			require.LessOrEqual(t, int(listed.Load()), objects+listedMax+partitions)
			for range partitions {
				caughtUp <- failure
				require.Equal(t, failure == nil, <-results)
			}
		})
	}
}

// countingStore counts the objects that its listings have yielded.
type countingStore struct {
	objstore.Store
	listed *atomic.Int64
}

func (s countingStore) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		for info, err := range s.Store.List(ctx, prefix, after) {
			if err == nil {
				s.listed.Add(1)
			}
			if !yield(info, err) {
				return
			}
		}
	}
}

// emptyCatalog is metadata that knows no upload.
type emptyCatalog struct{ watch.Watch }

func (emptyCatalog) Image() *image.Image { return image.Empty() }

func (emptyCatalog) Catalog() watch.Catalog { return tiertest.NewCatalog() }
