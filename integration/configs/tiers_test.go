package configs

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/tiering/backup"
)

// tierRows show the effect of what bounds the tier: sizes, counts, waits. A store
// of this package can hold requests back, which no real one does when told to.
var tierRows = map[string]func(t *testing.T){
	"remote.store.path.style": func(t *testing.T) {
		n, b := bucketed(t)
		n.eventually("the bucket is in the path", func() bool {
			return slices.ContainsFunc(b.all(), func(r arrived) bool { return strings.HasPrefix(r.URL.Path, "/my-bucket/") })
		})
		n, b = bucketed(t, "remote.store.path.style=false", "remote.store.endpoint=http://store.invalid:1")
		n.eventually("the bucket is in the host name", func() bool {
			return strings.Contains(n.Log(), "my-bucket.store.invalid")
		})
		require.Empty(t, b.all())
	},
	"remote.store.part.size.bytes": func(t *testing.T) {
		n, b := bucketed(t, "remote.store.part.size.bytes=5242880")
		topic := n.create(1, "remote.storage.enable=true", "internal.segment.bytes=6000000")
		n.write(topic, 8, 900_000, time.Now())
		n.eventually("a part has the size", func() bool {
			return slices.ContainsFunc(b.all(), func(r arrived) bool {
				return r.URL.Query().Get("partNumber") == "1" && r.bytes >= 5242880 && r.bytes < 5400000
			})
		})
	},
	"remote.store.request.timeout.ms": func(t *testing.T) {
		n, b := bucketed(t, "remote.store.request.timeout.ms=200")
		b.hang("PUT")
		topic := n.create(1, "remote.storage.enable=true", "internal.segment.bytes=200")
		n.write(topic, 3, 100, time.Now())
		n.eventually("requests are given up and tried again", func() bool {
			return n.Metric("strandline_remote_retries_total", `verb="put"`) > 0
		})
	},
	"remote.upload.deadline.ms": func(t *testing.T) {
		n, b := bucketed(t, "remote.upload.deadline.ms=300")
		b.hang("PUT")
		topic := n.create(1, "remote.storage.enable=true", "internal.segment.bytes=200")
		n.write(topic, 3, 100, time.Now())
		n.eventually("the upload is given up", func() bool { return n.Metric("strandline_remote_copy_failures_total") > 0 })
	},
	"remote.log.manager.copier.thread.pool.size": func(t *testing.T) {
		n, b := bucketed(t, "remote.log.manager.copier.thread.pool.size=3")
		b.hang("PUT")
		for range 6 {
			n.write(n.create(1, "remote.storage.enable=true", "internal.segment.bytes=200"), 3, 100, time.Now())
		}
		n.eventually("three uploads wait", func() bool { return b.waiting() == 3 })
		n.passed()
		require.Equal(t, 3, b.waiting())
	},
	"remote.log.reader.threads": func(t *testing.T) {
		n, b := bucketed(t, "remote.log.reader.threads=2")
		var topics []string
		for range 5 {
			topics = append(topics, n.onlyRemote(10, 100))
		}
		b.hang("GET")
		for _, topic := range topics {
			fetch := kit.Fetch(12, topic, 0, 0, 1<<20)
			fetch.MaxWaitMillis = 60_000 // on a busy machine, a short wait could end before the read begins
			kit.Dial(t, n.Addr).Send(fetch)
		}
		n.eventually("two reads wait at the store, the others here", func() bool {
			return b.waiting() == 2 && n.Metric("strandline_remote_limited_total", `verb="get"`) > 0
		})
	},
	"remote.fetch.max.wait.ms": func(t *testing.T) {
		n, b := bucketed(t, "remote.fetch.max.wait.ms=1500")
		topic := n.onlyRemote(10, 100)
		b.hang("GET")
		fetch := kit.Fetch(12, topic, 0, 0, 1<<20)
		fetch.IsolationLevel = 1
		fetch.MaxWaitMillis = 1000
		fetch.SessionEpoch = -1
		began := time.Now()
		require.Empty(t, ask[*kmsg.FetchResponse](n, fetch).Topics)
		require.GreaterOrEqual(t, time.Since(began), 1500*time.Millisecond)
	},
	"remote.list.offsets.request.timeout.ms": func(t *testing.T) {
		n, b := bucketed(t, "remote.list.offsets.request.timeout.ms=200")
		topic := n.onlyRemote(10, 100)
		b.hang("GET")
		req := kmsg.NewPtrListOffsetsRequest()
		req.Version, req.ReplicaID, req.TimeoutMillis = 9, -1, 0 // it cannot say how long it waits
		rt := kmsg.NewListOffsetsRequestTopic()
		rt.Topic = topic
		rt.Partitions = append(rt.Partitions, kmsg.ListOffsetsRequestTopicPartition{CurrentLeaderEpoch: -1, Timestamp: 1})
		req.Topics = append(req.Topics, rt)
		code := ask[*kmsg.ListOffsetsResponse](n, req).Topics[0].Partitions[0].ErrorCode
		require.ErrorIs(t, kerr.ErrorForCode(code), kerr.RequestTimedOut)
	},
	"remote.cache.size.bytes": func(t *testing.T) {
		n := with(t, "remote.cache.size.bytes=5000000")
		require.EqualValues(t, 5000000, n.Metric("strandline_cache_limit_bytes"))
	},
	"remote.cache.memory.bytes": func(t *testing.T) {
		n := with(t, "remote.cache.memory.bytes=5000000")
		n.remote()
		require.Positive(t, n.Metric("strandline_cache_memory_bytes"))
		require.EqualValues(t, 5000000, n.Metric("strandline_cache_memory_limit_bytes"))
	},
	"remote.chunk.size.bytes": func(t *testing.T) {
		n, b := bucketed(t, "remote.chunk.size.bytes=2097152")
		topic := n.onlyRemote(10, 900_000)
		n.eventually("the remote data arrives", func() bool { return len(n.fetch(topic, 0, 1)) > 0 })
		require.Contains(t, b.ranges(), "bytes=0-2097151")
	},
	"remote.manifest.interval.ms": func(t *testing.T) {
		rare := with(t, "remote.manifest.interval.ms=3600000")
		often := with(t, "remote.manifest.interval.ms=50")
		for _, n := range []*running{rare, often} {
			topic := n.create(1, "remote.storage.enable=true", "internal.segment.bytes=200")
			for i := range int64(5) {
				n.write(topic, 2, 100, time.Now())
				n.eventually("segments go to the tier", func() bool { return n.uploaded(topic) > 2*i })
				if n == often {
					n.eventually("a manifest each time", func() bool {
						return n.Metric("strandline_remote_manifests_total") > float64(i)
					})
				}
			}
		}
		require.LessOrEqual(t, rare.Metric("strandline_remote_manifests_total"), 2.0)
	},
	"remote.backup.credentials.enable": backupCredentials,
	"remote.object.delete.delay.ms":    objectsStay("remote.object.delete.delay.ms=3600000"),
	"remote.recovery.window.ms":        objectsStay("remote.recovery.window.ms=3600000"),
	"remote.log.manager.task.interval.ms": func(t *testing.T) {
		// A delayed upload is reconsidered at the next round, which is half a
		// minute away by default.
		n := with(t)
		topic := n.create(1, "remote.storage.enable=true", "internal.segment.bytes=200", "remote.copy.lag.ms=300",
			"remote.copy.lag.bytes=-1")
		n.write(topic, 3, 100, time.Now())
		n.eventually("segments go to the tier", func() bool { return n.uploaded(topic) > 0 })
	},
}

func backupCredentials(t *testing.T) {
	for enabled, want := range map[string]int{"false": 0, "true": 1} {
		dir := t.TempDir()
		n := with(t, "remote.store.url=file://"+dir, "remote.backup.credentials.enable="+enabled)
		client, err := kgo.NewClient(kgo.SeedBrokers(n.Addr))
		require.NoError(t, err)
		t.Cleanup(client.Close)
		_, err = kadm.NewClient(client).AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: "app", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
		require.NoError(t, err)
		_, stderr, code := n.CLI("", "tier", "flush")
		require.Zero(t, code, stderr)
		files, _ := filepath.Glob(dir + "/*/backup/*/cluster-*")
		require.NotEmpty(t, files)
		data, err := os.ReadFile(files[len(files)-1])
		require.NoError(t, err)
		snapshot, err := backup.Decode[backup.Snapshot]("", data)
		require.NoError(t, err)
		require.Equal(t, 1-want, snapshot.UsersLeftOut)
		require.Equal(t, want, bytes.Count(snapshot.Access, []byte("app")))
	}
}

// objectsStay has retention expire objects, which then wait.
func objectsStay(setting string) func(t *testing.T) {
	return func(t *testing.T) {
		n := with(t, setting)
		topic := n.onlyRemote(4, 100)
		n.mustAlter(ofTopic, topic, "local.retention.bytes=1", "retention.bytes=1")
		n.eventually("retention removes all", func() bool { return n.start(topic) >= 2 })
		n.eventually("objects wait", func() bool { return n.Metric("strandline_remote_waiting_objects") > 0 })
		n.archived()
		require.NotEmpty(t, n.objects(topic))
		gone := with(t)
		topic = gone.onlyRemote(4, 100)
		gone.mustAlter(ofTopic, topic, "retention.bytes=1")
		gone.eventually("objects go", func() bool { return gone.start(topic) >= 2 && len(gone.objects(topic)) == 0 })
	}
}

// onlyRemote is a topic whose first segments are in the tier alone.
func (ru *running) onlyRemote(count, size int) string {
	ru.t.Helper()
	topic := ru.create(1, "remote.storage.enable=true", fmt.Sprint("internal.segment.bytes=", count*size/2+200),
		"local.retention.bytes=1", "local.retention.ms=-2")
	ru.write(topic, count, size, time.Now())
	ru.eventually("the local copy of some goes", func() bool { return ru.localStart(topic) > 0 })
	return topic
}

// bucketed starts a server with a store of this test.
func bucketed(t *testing.T, settings ...string) (*running, *bucket) {
	b := &bucket{objects: map[string][]byte{}, release: make(chan struct{})}
	server := httptest.NewServer(b)
	t.Cleanup(server.Close)
	t.Cleanup(func() { close(b.release) })
	return with(t, append([]string{
		"remote.store.url=s3://my-bucket/a/prefix", "remote.store.endpoint=" + server.URL, "remote.store.region=mars-1",
		"remote.store.path.style=true",
		"remote.store.access.key.id=AKEY", "remote.store.secret.access.key=SKEY",
	}, settings...)...), b
}

// arrived is a request that reached the store.
type arrived struct {
	*http.Request
	bytes int64
}

// bucket is as much of an object store as a server needs to upload and read.
type bucket struct {
	release chan struct{}

	mu      sync.Mutex
	objects map[string][]byte
	seen    []arrived
	hangs   string
	hanging []string // the URL and range of each
}

// ranges returns the ranges read from segment objects.
func (b *bucket) ranges() (out []string) {
	for _, r := range b.all() {
		if r.Method == "GET" && strings.HasSuffix(r.URL.Path, ".seg") {
			out = append(out, r.Header.Get("Range"))
		}
	}
	return out
}

// hang has requests of a method for segments wait until the end of the test.
func (b *bucket) hang(method string) { b.mu.Lock(); b.hangs = method; b.mu.Unlock() }

// waiting counts the different requests that hang. A broker may repeat a late GET beyond its limit (objstore O8).
func (b *bucket) waiting() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(slices.Compact(slices.Sorted(slices.Values(b.hanging))))
}

func (b *bucket) all() []arrived { b.mu.Lock(); defer b.mu.Unlock(); return slices.Clone(b.seen) }

func (b *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	b.mu.Lock()
	b.seen = append(b.seen, arrived{r, int64(len(body))})
	if b.hangs == r.Method && strings.HasSuffix(r.URL.Path, ".seg") {
		request := r.URL.String() + " " + r.Header.Get("Range")
		b.hanging = append(b.hanging, request)
		b.mu.Unlock()
		select {
		case <-b.release:
		case <-r.Context().Done():
		}
		b.mu.Lock()
		at := slices.Index(b.hanging, request)
		b.hanging = slices.Delete(b.hanging, at, at+1)
		b.mu.Unlock()
		return
	}
	defer b.mu.Unlock()
	key, query := r.URL.Path, r.URL.Query()
	switch {
	case r.Method == "PUT":
		if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING-") {
			body = unchunk(body)
		}
		if !query.Has("partNumber") {
			b.objects[key] = body
		}
		w.Header().Set("ETag", `"e"`)
	case r.Method == "POST" && query.Has("uploads"):
		fmt.Fprint(
			w,
			`<InitiateMultipartUploadResult><Bucket>my-bucket</Bucket><Key>k</Key><UploadId>u</UploadId></InitiateMultipartUploadResult>`,
		)
	case r.Method == "GET" && query.Has("list-type"):
		fmt.Fprint(w, `<ListBucketResult><IsTruncated>false</IsTruncated>`)
		for _, k := range slices.Sorted(maps.Keys(b.objects)) {
			if name := strings.TrimPrefix(k, "/my-bucket/"); strings.HasPrefix(name, query.Get("prefix")) {
				fmt.Fprintf(
					w,
					`<Contents><Key>%s</Key><Size>%d</Size><ETag>"e"</ETag><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>`,
					name,
					len(b.objects[k]),
				)
			}
		}
		fmt.Fprint(w, `</ListBucketResult>`)
	case r.Method == "GET" || r.Method == "HEAD":
		object, ok := b.objects[key]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			if r.Method == "GET" {
				fmt.Fprint(w, `<Error><Code>NoSuchKey</Code></Error>`)
			}
			return
		}
		w.Header().Set("ETag", `"e"`)
		http.ServeContent(w, r, "", time.Unix(1_700_000_000, 0), strings.NewReader(string(object)))
	}
}

// unchunk takes the framing of a signed stream away.
func unchunk(body []byte) []byte {
	var out []byte
	for {
		head, rest, ok := strings.Cut(string(body), "\r\n")
		var size int
		if _, err := fmt.Sscanf(head, "%x", &size); !ok || err != nil || size == 0 || size > len(rest) {
			return out
		}
		out, body = append(out, rest[:size]...), []byte(rest[size+2:])
	}
}
