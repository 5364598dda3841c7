package kit

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// BucketTopic is the setting of a bucket topic, in the form that CreateTopic takes.
const BucketTopic = "write.path=bucket"

// Zone returns the rack of a node of InZones: a, b or c.
func Zone(id int32) string { return string('a' + (id-1)%3) }

// InZones gives each node its zone as its rack, for the next start.
func (c *Cluster) InZones() *Cluster {
	for i, s := range c.Nodes {
		s.Set("broker.rack", Zone(int32(i+1)))
	}
	return c
}

// StartZones starts three brokers in three zones, with a directory as their store. They
// write every bundle, however small, and wait for the store as long as they can.
func StartZones(t testing.TB, set map[string]string) *Cluster {
	t.Helper()
	all := map[string]string{
		"remote.store.url":             "file://" + t.TempDir(),
		"bucket.write.min.bytes":       "0",
		"bucket.write.timeout.ms":      "20000",
		"bucket.write.adaptive.enable": "false",
	}
	maps.Copy(all, set)
	c := NewCluster(t, 3, all).InZones()
	c.Start()
	return c
}

// RequireBundledBy requires that these brokers have written bundles since their start, and no others.
func (c *Cluster) RequireBundledBy(ids ...int32) {
	c.t.Helper()
	c.requireCountedBy(ids, "strandline_bucket_bundled_bytes_total")
}

// RequireServedBy requires that these brokers have served a topic to consumers since their
// start, and no others.
func (c *Cluster) RequireServedBy(topic string, ids ...int32) {
	c.t.Helper()
	c.requireCountedBy(ids, "strandline_topic_out_bytes_total", `topic="`+topic+`"`)
}

func (c *Cluster) requireCountedBy(ids []int32, metric string, labels ...string) {
	c.t.Helper()
	for _, id := range ids {
		Eventually(c.t, ClusterTimeout, "zone "+Zone(id)+" counts "+metric, func() bool {
			return c.Node(id).Metric(metric, labels...) > 0
		})
	}
	for i, s := range c.Nodes {
		if id := int32(i + 1); !slices.Contains(ids, id) {
			require.Zero(c.t, s.Metric(metric, labels...), "%s%s of broker %d", metric, labels, id)
		}
	}
}
