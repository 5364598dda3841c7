package configs

import (
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit"
)

// storeRows show what a broker says to its store.
var storeRows = map[string]func(t *testing.T){
	"remote.cache.dir": func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "elsewhere")
		n := start(t, map[string]string{"remote.cache.dir": dir, "log.remote.storage.enable": "true"})
		n.remote()
		require.NotEmpty(t, kit.Files(t, dir, ""))
	},
	"remote.price.storage.per.gib.month": priceRow("storage.per.gib.month"),
	"remote.price.put.per.1000":          priceRow("put.per.1000"),
	"remote.price.list.per.1000":         priceRow("list.per.1000"),
	"remote.price.get.per.1000":          priceRow("get.per.1000"),
	"remote.price.delete.per.1000":       priceRow("delete.per.1000"),
	"remote.price.download.per.gib":      priceRow("download.per.gib"),
	"remote.price.zone.traffic.per.gib":  zonePriceRow,
}

// bucketRows need a store that answers. They share one, because it is slow to start.
var bucketRows = map[string]func(t *testing.T, m *kit.MinIO){
	"remote.store.url": func(t *testing.T, m *kit.MinIO) {
		s := store(t, m, map[string]string{"remote.store.url": "s3://strandline/else/where"})
		s.saw(t, "the prefix", func(r *http.Request) bool {
			return strings.HasPrefix(r.URL.Path, "/strandline/else/where/")
		})
	},
	"remote.store.endpoint": func(t *testing.T, m *kit.MinIO) { store(t, m, nil) },
	"remote.store.driver": func(t *testing.T, m *kit.MinIO) {
		agent := func(want string) func(*http.Request) bool {
			return func(r *http.Request) bool { return strings.Contains(r.UserAgent(), want) }
		}
		store(t, m, map[string]string{"remote.store.driver": "minio"}).saw(t, "minio-go", agent("minio-go"))
		store(t, m, map[string]string{"remote.store.driver": "aws"}).saw(t, "the AWS SDK", agent("aws-sdk-go-v2"))
	},
	"remote.store.access.key.id": func(t *testing.T, m *kit.MinIO) {
		store(t, m, nil).saw(t, "the key in the signature", func(r *http.Request) bool {
			return strings.Contains(r.Header.Get("Authorization"), "Credential="+kit.MinIOUser+"/")
		})
	},
	"remote.store.secret.access.key": func(t *testing.T, m *kit.MinIO) {
		set := m.Properties("p")
		set["remote.store.secret.access.key"] = "not the secret"
		n := start(t, set)
		n.eventually("the store refuses", func() bool {
			_, response := n.Get("/readyz")
			return kit.HasJSONField(response, "tier", "degraded")
		})
	},
	"remote.journal.interval.ms": func(t *testing.T, m *kit.MinIO) {
		s := store(t, m, map[string]string{"remote.journal.interval.ms": "100", "remote.recovery.window.ms": "7200000"})
		s.write(s.create(1, "remote.storage.enable=true"), 1, 100, time.Now())
		s.saw(t, "a write of the journal", func(r *http.Request) bool {
			return r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/journal/")
		})
	},
	"remote.store.region": func(t *testing.T, m *kit.MinIO) {
		store(t, m, nil).saw(t, "the region in the signature", func(r *http.Request) bool {
			return strings.Contains(r.Header.Get("Authorization"), "/us-east-1/s3/")
		})
	},
	"remote.store.checksum": func(t *testing.T, m *kit.MinIO) {
		for value, header := range map[string]string{
			"crc32c": "X-Amz-Checksum-Crc32c",
			"sha256": "X-Amz-Checksum-Sha256",
			"md5":    "Content-Md5",
		} {
			store(t, m, map[string]string{"remote.store.checksum": value}).saw(t, header, func(r *http.Request) bool {
				return isSegmentPut(r) && r.Header.Get(header) != ""
			})
		}
	},
	"remote.store.kms.key.id": func(t *testing.T, m *kit.MinIO) {
		store(t, m, map[string]string{"remote.store.kms.key.id": kit.MinIOKMSKey}).saw(t, "the key",
			func(r *http.Request) bool {
				return isSegmentPut(r) && r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") == kit.MinIOKMSKey
			})
	},
	"remote.store.storage.class": func(t *testing.T, m *kit.MinIO) {
		const class = "REDUCED_REDUNDANCY" // MinIO knows no colder one
		s := store(t, m, map[string]string{"remote.store.storage.class": class, "remote.manifest.interval.ms": "100"})
		for _, kind := range []string{".seg", "/owner/0", "/owner/broker-", "/manifest-"} {
			s.saw(t, "a write of "+kind, func(r *http.Request) bool {
				return r.Method == http.MethodPut && strings.Contains(r.URL.Path, kind)
			})
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, r := range s.requests {
			require.Equal(t, isSegmentPut(r), r.Header.Get("X-Amz-Storage-Class") == class, "%s %s", r.Method, r.URL)
		}
	},
}

// TestBucketKeys is the part of TestNodeKeys that needs MinIO.
func TestBucketKeys(t *testing.T) {
	t.Parallel()
	m := kit.StartMinIO(t, "strandline")
	for name, row := range bucketRows {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			row(t, m)
		})
	}
}

// priceRow shows a price in the metrics and in the estimate. The bucket need not answer.
func priceRow(name string) func(*testing.T) {
	return func(t *testing.T) {
		set := (&kit.MinIO{Addr: kit.FreeAddr(t), Bucket: "strandline"}).Properties("p")
		set["remote.price."+name] = "0.75"
		n := start(t, set)
		item, _, _ := strings.Cut(name, ".")
		require.Equal(t, 0.75, n.Metric("strandline_remote_price_dollars", `item="`+item+`"`))
		_, response := n.Get("/tier/status")
		var status report.Tier
		require.NoError(t, json.Unmarshal([]byte(response), &status))
		prices := map[string]float64{}
		for _, line := range status.Cost.Items {
			prices[line.Item] = line.Price
		}
		require.Equal(t, 0.75, prices[item])
	}
}

func zonePriceRow(t *testing.T) {
	n := start(t, map[string]string{"broker.rack": "a", "remote.price.zone.traffic.per.gib": "0.75"})
	require.Equal(t, 0.75, n.Metric("strandline_zone_price_dollars"))
	_, response := n.Get("/tier/status")
	require.Contains(t, kit.JSONFields(response, "zone"), "0.75")
}

func isSegmentPut(r *http.Request) bool {
	return r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, ".seg")
}

// recorded is a server with a MinIO behind a proxy that keeps the requests.
type recorded struct {
	*running
	mu       sync.Mutex
	requests []*http.Request
}

// store starts one, and has a segment uploaded.
func store(t *testing.T, m *kit.MinIO, set map[string]string) *recorded {
	t.Helper()
	p := kit.StartProxy(t, m.Addr)
	r := &recorded{}
	p.Set(func(req *http.Request) kit.Fault {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.requests = append(r.requests, &http.Request{
			Method: req.Method,
			URL:    req.URL,
			Header: req.Header.Clone(),
			Host:   req.Host,
		})
		return kit.Fault{}
	})
	all := m.Properties(rand.Text())
	all["remote.store.endpoint"] = "http://" + p.Addr
	maps.Copy(all, set)
	r.running = start(t, all)
	r.archived()
	return r
}

// remote writes to a tiered topic until its start has left the disk, and reads
// that.
func (ru *running) remote() {
	ru.t.Helper()
	topic := ru.create(1, "remote.storage.enable=true", "internal.segment.bytes=400000", "local.retention.bytes=1",
		"file.delete.delay.ms=0")
	ru.write(topic, 45, 20_000, time.Now())
	ru.eventually("the start is in the tier alone", func() bool { return ru.localStart(topic) > 0 })
	ru.eventually("it is read", func() bool { return len(ru.fetch(topic, 0, 1000)) > 0 })
}

func (r *recorded) saw(t *testing.T, what string, match func(*http.Request) bool) {
	t.Helper()
	kit.Eventually(t, waitTimeout, "the store is asked with "+what, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return slices.ContainsFunc(r.requests, match)
	})
}
