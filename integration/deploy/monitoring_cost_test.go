//go:build deploy

package deploy

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
)

// billed is three brokers that reach MinIO through a proxy, which counts the requests.
type billed struct {
	*kit.Cluster
	t               testing.TB
	requests, parts atomic.Int64
}

func startBilled(t testing.TB, set map[string]string) *billed {
	b, store := &billed{t: t}, kit.StartMinIO(t, "strandline")
	proxy := kit.StartProxy(t, store.Addr)
	proxy.Set(func(r *http.Request) kit.Fault {
		b.requests.Add(1)
		if r.URL.Query().Has("partNumber") {
			b.parts.Add(1)
		}
		return kit.Fault{}
	})
	all := store.Properties("p")
	all["remote.store.endpoint"] = "http://" + proxy.Addr
	all["log.retention.check.interval.ms"], all["log.initial.task.delay.ms"] = "500", "100"
	maps.Copy(all, set)
	b.Cluster = kit.NewCluster(t, 3, all)
	b.Node(2).Set("remote.store.driver", "minio")
	for i, s := range b.Nodes {
		s.Set("broker.rack", "abc"[i:i+1])
		s.Env("AWS_EC2_METADATA_DISABLED=true")
	}
	b.Start()
	return b
}

type billStatus struct {
	Partitions []struct{ RemoteBytes, RemoteSegments, LocalStartOffset, RemoteEndOffset float64 }
	Cost       struct {
		DollarsPerMonth, ObservedSeconds float64
		Rough                            bool
		MissingBrokers                   []int32
		Items                            []struct {
			Item                                         string
			SinceStart, PerMonth, Price, DollarsPerMonth float64
		}
	}
}

func (b *billed) text(args ...string) string {
	node := b.Nodes[slices.IndexFunc(b.Nodes, (*kit.Server).Running)]
	out, errOut, code := node.CLI("", append([]string{"tier", "status"}, args...)...)
	require.Zero(b.t, code, errOut)
	return out
}

func (b *billed) status(args ...string) (s billStatus) {
	require.NoError(b.t, json.Unmarshal([]byte(b.text(append(args, "-o", "json")...)), &s))
	return s
}

// counts returns the requests that the brokers have counted, by item.
func (b *billed) counts() map[string]float64 {
	counts := map[string]float64{}
	for _, l := range b.status().Cost.Items {
		if l.Item != "storage" && l.Item != "download" {
			counts[l.Item] = l.SinceStart
		}
	}
	return counts
}

// awaitOffload waits until the first segments of orders-0 are only in the tier.
func (b *billed) awaitOffload(segments float64) {
	kit.Eventually(b.t, 5*time.Minute, "the segments have left the disk", func() bool {
		p := b.status("orders").Partitions[0]
		return p.RemoteSegments >= segments && p.LocalStartOffset == p.RemoteEndOffset
	})
}

// checkEstimate compares tier status with the proxy's count, and changes a price.
func (b *billed) checkEstimate(storedBytes float64) {
	t := b.t
	require.GreaterOrEqual(t, b.parts.Load(), int64(3))
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		n := b.counts()
		// A request that a broker cancels on a busy machine reaches only the proxy's count.
		assert.InDelta(c, b.requests.Load(), n["put"]+n["list"]+n["get"]+n["delete"], 2)
	}, kit.ClusterTimeout, 200*time.Millisecond)

	file := filepath.Join(t.TempDir(), "prices.txt")
	require.NoError(t, os.WriteFile(file, []byte("\ufeffremote.price.storage.per.gib.month=2048\r\n"), 0o600))
	cost := b.status("--prices", file).Cost
	require.Equal(t, storedBytes/(1<<19), cost.Items[0].DollarsPerMonth)
	require.Equal(t, 0.5, cost.Items[1].Price, "the brokers' other prices stay")
	require.True(t, cost.Rough)
	require.Contains(t, b.text("--prices", file), "$2048 per GiB")
	_, errOut, code := b.Node(1).CLI("", "tier", "status", "--prices", file+".gone")
	require.Equal(t, 2, code)
	require.Contains(t, errOut, "prices.txt.gone")
}

// BenchmarkStoreRequests counts the requests of three brokers: two idle minutes, and
// what one segment of the default size adds when it is written, read and expired.
func BenchmarkStoreRequests(b *testing.B) {
	c := startBilled(b, nil)
	c.CreateTopic("quiet", 100, 3)
	c.CreateTopic("orders", 1, 3, "local.retention.bytes=1")
	kit.Pause(time.Minute) // the start, and the new partitions' manifests

	var idle map[string]float64 // a second
	measure := func(work func()) map[string]float64 {
		before, began := c.counts(), time.Now()
		work()
		counts := c.counts()
		for item := range counts {
			counts[item] -= before[item] + idle[item]*time.Since(began).Seconds()
		}
		return counts
	}
	show := func(what string, n map[string]float64, factor float64) {
		b.Logf("%s: %.0f put, %.0f list, %.0f get, %.0f delete",
			what, n["put"]*factor, n["list"]*factor, n["get"]*factor, n["delete"]*factor)
	}
	idle = measure(func() { kit.Pause(2 * time.Minute) })
	for item := range idle {
		idle[item] /= 120
	}
	show("an idle month", idle, 730*3600)
	const records = 2200 // of 500 kB: just over 1 GiB
	show("writing 1 GiB", measure(func() {
		for range records / 100 {
			c.Write("orders", 0, slices.Repeat([]string{strings.Repeat("x", 500_000)}, 100)...)
		}
		c.awaitOffload(1)
		kit.Pause(15 * time.Second) // the manifest
	}), 1)
	show("reading it from the store", measure(func() { c.Read("orders", 0, records) }), 1)
	show("expiring it", measure(func() {
		_, err := kadm.NewClient(c.Client()).AlterTopicConfigs(b.Context(),
			[]kadm.AlterConfig{{Name: "retention.bytes", Value: new("1")}}, "orders")
		require.NoError(b, err)
		for waited := 0; c.Node(1).Metric("strandline_cluster_remote_bytes") > 0; waited++ {
			require.Less(b, waited, 60, "the object is not deleted")
			kit.Pause(5 * time.Second)
		}
	}), 1)
	b.Log(c.text("orders"))
}
