package configs

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/integration/kit/distant"
)

const (
	bundlesMetric = "strandline_bucket_bundles_total"
	directMetric  = "strandline_bucket_direct_bytes_total"
)

// bundleRows show the keys of bucket topics.
var bundleRows = map[string]func(*testing.T){
	"bucket.write.adaptive.enable": func(t *testing.T) {
		z := twoZones(t, "bucket.write.adaptive.enable=true")
		z.bundled(100)
		conn := kit.Dial(t, z.receiver.Addr)
		kit.Eventually(t, waitTimeout, "a producer that waits for each record is named", func() bool {
			for range 20 {
				conn.Call(kit.Produce(9, "t", 0, batch(100, time.Now())))
			}
			out, _, _ := z.receiver.CLI("", "tier", "status")
			return strings.Contains(out, "client that goes direct")
		})
		require.Positive(t, z.receiver.Metric(directMetric, `cause="held_back"`))
	},
	"bucket.write.linger.ms": func(t *testing.T) {
		z := twoZones(t, "bucket.write.linger.ms=1000")
		z.bundled(100)
		began := time.Now()
		z.send(100)
		require.GreaterOrEqual(t, time.Since(began), time.Second)
	},
	"bucket.write.max.bytes": func(t *testing.T) {
		z := twoZones(t, "bucket.write.max.bytes=1")
		z.bundled(100)
		before, conn := z.written(), kit.Dial(t, z.receiver.Addr)
		for range 3 {
			conn.Send(kit.Produce(9, "t", 0, batch(100, time.Now())))
		}
		awaitCount(t, z.receiver, before+3, bundlesMetric, `verb="put"`, `result="ok"`)
	},
	"bucket.write.min.bytes": func(t *testing.T) {
		z := twoZones(t, "bucket.write.min.bytes=5000")
		z.bundled(6000)
		z.send(4000)
		require.GreaterOrEqual(t, z.receiver.Metric(directMetric, `cause="small"`), 4000.0)
	},
	"bucket.write.timeout.ms": func(t *testing.T) {
		z := twoZones(t, "bucket.write.timeout.ms=100")
		z.store.Set(func(r *http.Request) (f kit.Fault) {
			if strings.Contains(r.URL.Path, "/bundles/") {
				f.Delay = time.Second // within the default
			}
			return f
		})
		kit.Eventually(t, waitTimeout, "a PUT is given up", func() bool {
			z.send(100)
			return z.receiver.Metric(bundlesMetric, `verb="put"`, `result="canceled"`) > 0
		})
		require.Zero(t, z.written())
	},
	"bucket.write.buffer.bytes": func(t *testing.T) {
		z := twoZones(t, "bucket.write.buffer.bytes=1048576")
		z.bundled(600_000)
		awaitCount(t, z.leader, 1, bundlesMetric, `verb="get"`, `result="no_room"`)
	},
	"bucket.write.retention.ms": func(t *testing.T) {
		z := twoZones(t, "bucket.write.retention.ms=1000")
		z.bundled(100)
		kit.Eventually(t, waitTimeout, "the bundle is deleted", func() bool {
			return len(z.objects.List("tier/bundles/")) == 0
		})
	},
}

func writePath(w way) {
	z := twoZones(w.t)
	z.bundled(100)
	z.setPath("direct")
	kit.Eventually(w.t, waitTimeout, "only the leader takes writes", func() bool { return z.try(100) != 0 })
}

// zones is two brokers in two zones with the bucket topic t.
type zones struct {
	t                *testing.T
	leader, receiver *kit.Server
	objects          *distant.Store
	store            *kit.Proxy
}

func twoZones(t *testing.T, settings ...string) *zones {
	z := &zones{t: t, objects: distant.Start(t)}
	z.store = kit.StartProxy(t, strings.TrimPrefix(z.objects.URL, "http://"))
	all := []string{"bucket.write.min.bytes=0", "bucket.write.adaptive.enable=false"}
	for key, value := range z.objects.Properties() {
		all = append(all, key+"="+value)
	}
	z.leader, z.receiver = following(t, append(append(all, "remote.store.endpoint=http://"+z.store.Addr), settings...)...)
	z.setPath("bucket")
	return z
}

func (z *zones) setPath(path string) {
	(&running{Server: z.leader, t: z.t}).mustAlter(ofTopic, "t", "write.path="+path)
}

func (z *zones) try(size int) int16 {
	req := kit.Produce(9, "t", 0, batch(size, time.Now()))
	return ask[*kmsg.ProduceResponse](&running{Server: z.receiver, t: z.t}, req).Topics[0].Partitions[0].ErrorCode
}

// send writes one batch through the follower, which may not know of the switch yet.
func (z *zones) send(size int) {
	kit.Eventually(z.t, waitTimeout, "the follower takes a write", func() bool { return z.try(size) == 0 })
}

func (z *zones) written() float64 {
	return z.receiver.Metric(bundlesMetric, `verb="put"`, `result="ok"`)
}

// bundled writes until a batch goes through the store. A broker that has just started may
// not have checked its store yet.
func (z *zones) bundled(size int) {
	kit.Eventually(z.t, waitTimeout, "a bundle is written", func() bool {
		z.send(size)
		return z.written() > 0
	})
}

func TestBundlesThatOutliveTheirRetentionFailTheCheck(t *testing.T) {
	t.Parallel()
	z := twoZones(t, "bucket.write.retention.ms=1000")
	z.store.Set(func(r *http.Request) (f kit.Fault) {
		if r.URL.Query().Has("delete") || (r.Method == http.MethodDelete && strings.Contains(r.URL.Path, "/bundles/")) {
			f.Status, f.Code = http.StatusForbidden, "AccessDenied"
		}
		return f
	})
	z.bundled(100)
	kit.Eventually(t, kit.ClusterTimeout, "a broker reports the failure", func() bool {
		const failing = "strandline_bucket_deletion_failing"
		return z.leader.Metric(failing)+z.receiver.Metric(failing) > 0
	})
	out, _, _ := z.receiver.CLI("", "tier", "status")
	require.Contains(t, out, "old bundles cannot be deleted")
	_, stderr, code := z.receiver.CLI("", "cluster", "status", "--check")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "old bundles cannot be deleted")
	_, stderr, code = z.receiver.CLI("", "cluster", "status", "--check", "--ignore-bad-objects")
	require.Zero(t, code, stderr)
}
