package move

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/objstore"
)

func TestBatchesHoldFewWholePartitionsOfBothStores(t *testing.T) {
	f := newFixture(t)
	put := func(b bucket, partition int32, first, count int) {
		tp := cluster.TopicPartition{Topic: cluster.TopicID{1}, Partition: partition}
		prefix := b.writer().Layout.PartitionPrefix(tp)
		for i := range count {
			key := fmt.Sprint(prefix, "run-", first+i)
			_, err := b.Put(t.Context(), key, objstore.NewBytesBody([]byte("x")), objstore.PutOptions{})
			require.NoError(t, err)
		}
	}
	for n := range int32(30) {
		put(f.from, n, 1, 6)
		put(f.to, n, 0, 8)    // with a key before and after the source's
		put(f.to, n+30, 0, 8) // which the source has deleted
	}
	p, err := Prepare(t.Context(), f.from, f.to, time.Minute)
	require.NoError(t, err)
	p.batchObjects = 10
	from, to := map[string]int64{}, map[string]int64{}
	for b, err := range p.batches(t.Context()) {
		require.NoError(t, err)
		require.LessOrEqual(t, b.from.sizes.Len(), 12)
		require.Contains(t, []int{0, 8, 16}, b.to.sizes.Len())
		maps.Insert(from, b.from.sizes.All())
		maps.Insert(to, b.to.sizes.All())
	}
	require.Len(t, from, countObjects(t, p))
	require.Len(t, to, 30*8)

	report, err := p.Copy(t.Context(), func(int64) {})
	require.NoError(t, err)
	require.EqualValues(t, 30*6, report.Present)
	require.Len(t, from, int(report.Present+report.Copied))
	f.requireCopy(t, 3)
}

func countObjects(t *testing.T, p *Plan) (n int) {
	require.NoError(t, p.Measure(t.Context(), func(int64) { n++ }))
	return n
}
