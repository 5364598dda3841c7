package compaction

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/watch"
)

// countedCatalog counts the segments that snapshots return.
type countedCatalog struct {
	watch.Catalog
	rows *atomic.Int64
}

func (c countedCatalog) Snapshot(
	tp cluster.TopicPartition, from cluster.Offset,
) (catalog.Summary, []catalog.Segment, error) {
	summary, segments, err := c.Catalog.Snapshot(tp, from)
	c.rows.Add(int64(len(segments)))
	return summary, segments, err
}

// halfDead uploads n objects that each need a rewrite of their own. The function that it
// returns compacts them, and says how many segments were read from the catalog.
func (w *world) halfDead(n int) (compact func() (rows int64)) {
	w.keyBlocks = true
	w.set(func(s *config.Topic) { s.SegmentBytes = 1 })
	overwritten := values("a", n)
	for i, record := range overwritten {
		w.object(record, fmt.Sprintf("b%d=1", i))
	}
	w.object(overwritten...)
	var rows, rewrites atomic.Int64
	done := make(chan struct{})
	w.cfg.Catalog = countedCatalog{w.catalog, &rows}
	w.cfg.Hook = func(step string) {
		if step == StepReindexed && rewrites.Add(1) == int64(n) {
			close(done)
		}
	}
	return func() int64 {
		w.start()
		<-done
		w.stop()
		return rows.Load()
	}
}

func TestPassReadsTheCatalogAFewTimes(t *testing.T) {
	inWorld(t, func(w *world) {
		const objects = 200
		require.Less(t, w.halfDead(objects)(), int64(8*objects))
		require.Empty(t, w.waste())
	})
}

func BenchmarkPass(b *testing.B) {
	for _, objects := range []int{1_000, 10_000} {
		b.Run(fmt.Sprint(objects), func(b *testing.B) {
			for range b.N {
				b.StopTimer()
				compact := newWorld(b).halfDead(objects)
				b.StartTimer()
				b.ReportMetric(float64(compact()), "catalog-rows/op")
			}
		})
	}
}
