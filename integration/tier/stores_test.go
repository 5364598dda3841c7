package tier

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// reports waits until both the log and `tier status` contain a text.
func (b *broker) reports(text string) {
	b.t.Helper()
	kit.Eventually(b.t, time.Minute, "the log and tier status say: "+text, func() bool {
		if !strings.Contains(b.Log(), text) {
			return false
		}
		out, _, _ := b.CLI("", "tier", "status", "--admin", b.Admin)
		return strings.Contains(out, text)
	})
}

// oldStore refuses checksum headers, conditions and the listing of uploads.
func oldStore(r *http.Request) kit.Fault {
	for name := range r.Header {
		if strings.Contains(name, "Checksum") || name == "If-None-Match" {
			return kit.Fault{Status: http.StatusNotImplemented, Code: "NotImplemented"}
		}
	}
	if r.Method == http.MethodGet && r.URL.Query().Has("uploads") {
		return kit.Fault{Status: http.StatusForbidden, Code: "AccessDenied"}
	}
	return kit.Fault{}
}

func TestAStoreWithShortcomingsWorksAndEachIsReported(t *testing.T) {
	m := kit.StartMinIO(t, "strandline")
	require.NoError(t, m.Client().EnableVersioning(t.Context(), m.Bucket))
	for _, driver := range []string{"aws", "minio"} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			proxy := kit.StartProxy(t, m.Addr)
			proxy.Set(oldStore)
			b := start(t, fast(m.Properties(driver), map[string]string{
				"remote.store.endpoint": "http://" + proxy.Addr,
				"remote.store.driver":   driver,
			}))
			b.reports("refuses conditional writes")
			b.reports("keeps versions")
			b.create("orders", 1, map[string]string{"internal.segment.bytes": "100000", "local.retention.bytes": "1"})
			for i := range int64(4) {
				b.write("orders", 0, i, 1, 60_000, time.Now())
			}
			b.tiered("orders", 0, 3)
			b.localOnlyTail("orders", 0)
			_, response := b.Get("/tier/status")
			require.Contains(t, kit.JSONFields(response, "checksum"), "md5")

			first := b.liveKeys()[0]
			proxy.Set(func(r *http.Request) kit.Fault {
				if strings.HasSuffix(r.URL.Path, first) {
					return kit.Fault{Status: http.StatusForbidden, Code: "InvalidObjectState"}
				}
				return oldStore(r)
			})
			consumer, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ConsumeTopics("orders"))
			require.NoError(t, err)
			defer consumer.Close()
			go consumer.PollFetches(context.Background())
			b.reports("the object is archived")
			require.Contains(t, b.partition("orders", 0).LastError, first)
			proxy.Set(oldStore)
			b.check("orders", 0, 0, 4, 60_000)

			b.remove("orders")
			b.reports("s3:ListBucketMultipartUploads")
			require.Empty(t, segments(m.Keys(driver)))
		})
	}
}
