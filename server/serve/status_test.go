package serve

import (
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/watch"
	"strandline/server/status"
	"strandline/server/status/metrics"
)

// summariesOnly is a catalog that counts the calls of Segments. Every other way to read its entries panics.
type summariesOnly struct {
	watch.Catalog
	tp    cluster.TopicPartition
	scans atomic.Int64
}

func (s *summariesOnly) DeletedTopics() []catalog.DeletedTopic { return nil }

func (s *summariesOnly) Partitions() iter.Seq[cluster.TopicPartition] {
	return func(yield func(cluster.TopicPartition) bool) { yield(s.tp) }
}

func (s *summariesOnly) Summary(cluster.TopicPartition) (catalog.Summary, bool) {
	return catalog.Summary{RemoteEnd: 1, LiveCount: 1, LiveBytes: 100}, true
}

func (s *summariesOnly) Segments(cluster.TopicPartition, cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return func(func(catalog.Segment, error) bool) { s.scans.Add(1) }
}

type withCatalog struct {
	status.Metadata
	catalog watch.Catalog
}

func (w withCatalog) Catalog() watch.Catalog { return w.catalog }

// The reports behind the commands and the console, and the metrics, must cost the same at any age of the cluster.
func TestOnlyTheListOfSegmentsReadsCatalogEntries(t *testing.T) {
	n := startNode(t)
	_, address, _ := strings.Cut(n.Listeners()[0], "://")
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.AllowAutoTopicCreation())
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	topic, _ := n.Image().Topic("t")
	require.True(t, topic.Tiered)

	counted := &summariesOnly{tp: cluster.TopicPartition{Topic: topic.ID}}
	r := n.newReporter()
	r.Meta = withCatalog{r.Meta, counted}
	r.Replicas, r.Parts = n.status.Replicas, n.status.Parts
	for path, handler := range r.Handlers() {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path+"?topic=t", nil))
		require.Equal(t, http.StatusOK, w.Code, "%s: %s", path, w.Body)
		require.Equal(t, path == report.SegmentsPath, counted.scans.Swap(0) > 0, path)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(append(metrics.Replicas(r, n.keyIndex), metrics.Cluster(r), metrics.StoreCostCollector(r))...)
	_, err = registry.Gather()
	require.NoError(t, err)
	require.Zero(t, counted.scans.Load())
}
