package recovery

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/objstoretest"
)

func settingFlags(flag string, settings map[string]string) (args []string) {
	for key, value := range settings {
		args = append(args, flag, key+"="+value)
	}
	return args
}

func runWithoutBroker(t *testing.T, args ...string) string {
	t.Helper()
	out, stderr, code := kit.Run(kit.Binary(t), args...)
	require.Zero(t, code, "%v: %s%s", args, out, stderr)
	return out
}

func TestClouds(t *testing.T) {
	t.Parallel()
	google, azurite, minio := objstoretest.StartFakeGCS(t), objstoretest.StartAzurite(t), kit.StartMinIO(t, "events")
	for name, test := range map[string]func(*testing.T){
		"TotalLossOnGoogle": func(t *testing.T) {
			totalLossInCloud(t, google.Properties("loss"), "Google Cloud Storage", 0.01)
		},
		"TotalLossOnAzure": func(t *testing.T) {
			totalLossInCloud(t, azurite.Properties("loss"), "Azure Blob Storage", 0)
		},
		"CheckAndMove": func(t *testing.T) {
			checkAndMove(t, minio.Properties("a"), google.Properties("b"), azurite.Properties("c"))
		},
		"DisabledKey": func(t *testing.T) { disabledKeyLosesNothing(t, minio) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// totalLossInCloud uploads a bucket topic and a compacted one, and reads both from a new cluster with empty disks.
func totalLossInCloud(t *testing.T, store map[string]string, priceList string, zonePrice float64) {
	settings := shortIntervals(store)
	settings["remote.price.download.per.gib"] = "0" // setting one price keeps the cloud's other prices
	old := &site{Cluster: kit.StartZones(t, settings), t: t}
	old.create("events", 1, kit.BucketTopic)
	old.create("table", 1, "cleanup.policy=compact", "max.compaction.lag.ms=1000")
	old.fill("events", 1, 4, "old")
	old.fill("table", 1, 6, "old")
	old.commit("readers", "events", 0, 2)
	kit.Eventually(t, kit.ClusterTimeout, "records travel in a bundle", func() bool {
		old.fill("events", 1, 1, "more")
		return slices.ContainsFunc(old.Nodes, func(n *kit.Server) bool {
			return n.Metric("strandline_bucket_bundles_total", `verb="get"`, `result="ok"`) > 0
		})
	})
	kit.Eventually(t, kit.ClusterTimeout, "the tier is compacted", func() bool {
		return len(old.records("table")["table-0"]) == 3
	})
	old.flush("events", "table")
	require.Empty(t, old.verified().Bad)
	require.Contains(t, old.run("tier", "status"), "Prices are those of "+priceList)
	require.Equal(t, zonePrice, old.Node(1).Metric("strandline_zone_price_dollars"))
	for _, item := range []string{"put", "list", "get"} {
		require.Positive(t, old.Node(1).Metric("strandline_remote_billed_requests_total", `item="`+item+`"`), item)
	}
	records, offsets := old.records("events", "table"), old.offsets("readers")
	old.KillAll()

	s := startSite(t, 3, store)
	s.recover("--execute")
	require.Equal(t, records, s.records("events", "table"))
	require.Equal(t, offsets, s.offsets("readers"))
	s.run("tier", "resume")
	s.fill("events", 1, 1, "new")
	s.flush("events")
}

// checkAndMove runs tier check on each store, moves a tier through all of them, and recovers it from the last.
func checkAndMove(t *testing.T, stores ...map[string]string) {
	old := startSite(t, 1, stores[0])
	old.create("events", 1)
	old.fill("events", 1, 3, "old")
	old.flush("events")
	records := old.records("events")
	require.Zero(t, old.Node(1).Stop())
	for i, store := range stores {
		storeURL := store["remote.store.url"]
		check := []string{
			"tier", "check", storeURL, "--object-mib", "6", "--set", "remote.store.part.size.bytes=5242880",
			"--timeout", "60s",
		}
		out := runWithoutBroker(t, append(check, settingFlags("--set", store)...)...)
		t.Log(out)
		require.Contains(t, out, "median")
		require.NotRegexp(t, "warning|unsupported", out)
		if i > 0 {
			runWithoutBroker(t, slices.Concat([]string{"tier", "move", storeURL}, settingFlags("--set", stores[i-1]),
				settingFlags("--to-set", store))...)
		}
	}
	s := startSite(t, 1, stores[len(stores)-1])
	s.recover("--execute")
	require.Equal(t, records, s.records("events"))
}

func disabledKeyLosesNothing(t *testing.T, minio *kit.MinIO) {
	proxy, store := kit.StartProxy(t, minio.Addr), minio.Properties("encrypted")
	store["remote.store.endpoint"], store["remote.store.kms.key.id"] = "http://"+proxy.Addr, kit.MinIOKMSKey
	var disabled atomic.Bool
	proxy.Set(func(r *http.Request) kit.Fault {
		if r.Method == http.MethodPut && r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") != kit.MinIOKMSKey {
			t.Errorf("PUT %s names no key", r.URL)
		}
		if disabled.Load() && (r.Method == http.MethodPut || (r.Method == http.MethodGet && !r.URL.Query().Has("prefix"))) {
			return kit.Fault{Status: http.StatusBadRequest, Code: "KMS.DisabledException"}
		}
		return kit.Fault{}
	})
	s := startSite(t, 1, store)
	s.create("events", 1, "local.retention.bytes=1")
	s.fill("events", 1, 3, "before")
	s.flush("events")
	disabled.Store(true)
	s.fill("events", 1, 3, "during")
	kit.Eventually(t, kit.ClusterTimeout, "tier status names the key", func() bool {
		out, _, _ := s.try("tier", "status")
		return strings.Contains(out, objstore.ErrEncryptionKey.Error())
	})
	disabled.Store(false)
	s.flush("events")
	require.Len(t, s.records("events")["events-0"], 6)
	require.Empty(t, s.verified().Bad)
}
