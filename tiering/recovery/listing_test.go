package recovery

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/objstore"
)

func TestAWalkHoldsFewObjectsAtATime(t *testing.T) {
	const partitions, objects, listedMax = 40, 50, 30
	for _, failure := range []error{nil, objstore.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			s, j := newSourceStore(t), &job{}
			for n := range int32(partitions) {
				s.at("t", n).fill("t", objects-1)
			}
			s.w.Store = reportingStore{s.w.Store, j}
			var loaded atomic.Int64
			proceed, ended := make(chan struct{}), make(chan error)
			walk := newPartitionWalk(s.w, func(_ context.Context, p *loadedPartition) error {
				loaded.Add(int64(p.sizes.Len()))
				<-proceed
				return failure
			})
			walk.listed = newListingLimit(listedMax)
			walk.loaded = newLoadLimit(2 * objects)
			shards := shardPrefixes(s.w.Layout)
			go func() { ended <- walk.run(t.Context(), shards) }()
			synctest.Wait()
			require.EqualValues(t, 2*objects, loaded.Load())
			require.LessOrEqual(t, int(j.report().ListedObjects), 3*objects+listedMax+len(shards))
			close(proceed)
			require.Equal(t, failure, <-ended)
			if failure == nil {
				require.EqualValues(t, partitions*objects, loaded.Load())
			}
		})
	}
}

func TestSkimmingFindsEachPartitionOnce(t *testing.T) {
	s := newSourceStore(t)
	var want, found []int32
	for n, objects := range []cluster.Offset{1, keysPerListPage - 1, 3, keysPerListPage + 1, 600, 600} {
		s.at("t", int32(n)).fill("t", objects)
		want = append(want, int32(n))
	}
	visit := func(tp cluster.TopicPartition, _ objstore.Info) { found = append(found, tp.Partition) }
	require.NoError(t, skimPartitions(t.Context(), s.w, s.w.Layout.Root(), visit))
	require.ElementsMatch(t, want, found)
}

func TestAGuardHoldsFewObjectsAtATime(t *testing.T) {
	const partitions, objects, listedMax = 8, 50, 30
	for _, failure := range []error{nil, objstore.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			s, j := newScanner(t, "owner"), &job{}
			w := s.source.w
			w.Store = reportingStore{w.Store, j}
			caughtUp, results := make(chan error), make(chan bool)
			catchUp := func(context.Context) error { return <-caughtUp }
			limit := newListingLimit(listedMax)
			for n := range int32(partitions) {
				part := s.source.at("t", n)
				part.fill("t", objects-1)
				go func() {
					ahead, _ := compareWithStore(t.Context(), w, s, catchUp, part.tp, limit)
					results <- ahead
				}()
			}
			synctest.Wait()
			require.LessOrEqual(t, int(j.report().ListedObjects), objects+listedMax+partitions)
			for range partitions {
				caughtUp <- failure
				require.Equal(t, failure == nil, <-results)
			}
		})
	}
}
