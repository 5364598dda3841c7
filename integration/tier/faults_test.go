package tier

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// TestFaultyStore shares one MinIO; each case has a prefix, a proxy and a server
// of its own.
func TestFaultyStore(t *testing.T) {
	t.Parallel()
	m := kit.StartMinIO(t, "strandline")
	for name, f := range map[string]func(*faults){
		"FailedUploadsAreNoRemoteBytes":    failedUploads,
		"DeletedTopicLeavesNoObjects":      deletedTopic,
		"SlowReadsMakeProgress":            slowReads,
		"AcknowledgedRecordsAreReadable":   blockedUploads,
		"NoHoleWhileTheStoreIsDown":        storeDown,
		"EveryPartitionReturnsToItsLimit":  unevenLoad,
		"SlowDownIsWaitedOut":              slowDown,
		"CorruptObjectIsReportedAlone":     corruptObject,
		"EmptiedBucketLosesNothingElse":    emptiedBucket,
		"RestartWhileTheStoreIsDown":       restartDuringOutage,
		"MissingObjectIsReportedAndSpared": missingObject,
		"LookupsCostFewRequests":           cheapLookups,
		"GlitchesOfReadsPass":              glitches,
		"DeletedBeforeItWasUploaded":       deletedBeforeUpload,
		"RefusedForAWhile":                 refusedForAWhile,
		"FullStoreIsReported":              fullStore,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f(newFaults(t, m, strings.ToLower(name)))
		})
	}
}

type faults struct {
	*broker
	m      *kit.MinIO
	proxy  *kit.Proxy
	prefix string
}

func newFaults(t *testing.T, m *kit.MinIO, prefix string) *faults {
	proxy := kit.StartProxy(t, m.Addr)
	b := start(t, fast(m.Properties(prefix), map[string]string{
		"remote.store.endpoint":     "http://" + proxy.Addr,
		"remote.upload.deadline.ms": "8000",
		// The claim to the store lasts three intervals. The shared MinIO can be too slow to renew a shorter one.
		"remote.manifest.interval.ms": "1000",
	}))
	return &faults{broker: b, m: m, proxy: proxy, prefix: prefix}
}

func (f *faults) keys(under string) []string { return f.m.Keys(path.Join(f.prefix, under) + "/") }

// agree waits until bucket and catalog name the same segments.
func (f *faults) agree() {
	f.t.Helper()
	kit.Eventually(f.t, time.Minute, "bucket and catalog agree", func() bool {
		return slices.Equal(segments(f.keys("")), f.liveKeys())
	})
}

func isPut(r *http.Request) bool { return r.Method == http.MethodPut || r.Method == http.MethodPost }

func isSegment(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, ".seg") }

// Guards against TI-13: failed uploads count as remote bytes.
func failedUploads(f *faults) {
	const size, n = 1000, 100
	var failed atomic.Int64
	f.proxy.Set(func(r *http.Request) kit.Fault {
		if !isPut(r) || !strings.Contains(r.URL.Path, fmt.Sprintf("/%020d-", 30)) || failed.Load() >= 30 {
			return kit.Fault{}
		}
		switch failed.Add(1) % 3 {
		case 0:
			return kit.Fault{Status: http.StatusInternalServerError}
		case 1:
			return kit.Fault{LoseAnswer: true}
		}
		return kit.Fault{Drop: true}
	})
	f.create("quota", 1, small(11_200, "retention.bytes", "224000", "local.retention.bytes", "1"))
	f.write("quota", 0, 0, n, size, time.Time{})
	kit.Eventually(f.t, 60*time.Second, "the uploads of one segment fail and then go through", func() bool {
		require.Zero(f.t, f.offset("quota", 0, -2))
		p := f.partition("quota", 0)
		require.LessOrEqual(f.t, p.RemoteSegments, int64(10))
		return p.PendingSegments == 0 && p.RemoteSegments >= 8
	})
	require.GreaterOrEqual(f.t, failed.Load(), int64(2))
	require.Zero(f.t, f.offset("quota", 0, -2))
	f.agree()
	copies := 0
	for _, k := range segments(f.keys("")) {
		if strings.Contains(k, fmt.Sprintf("/%020d-", 30)) {
			copies++
		}
	}
	require.Equal(f.t, 1, copies)
	f.check("quota", 0, 0, n, size)
}

// Guards against TI-15: deleting a topic leaves its objects.
func deletedTopic(f *faults) {
	const size = 1000
	gone := func(id string) func() bool {
		return func() bool {
			for _, k := range f.keys("") {
				if strings.Contains(k, id) {
					return false
				}
			}
			return true
		}
	}
	each := int64(250)
	if kit.Long() {
		each = 11_000 // more objects than one call lists or deletes
	}
	f.create("quiet", 2, small(11_200))
	for p := range int32(2) {
		f.write("quiet", p, 0, each, size, time.Time{})
		f.tiered("quiet", p, each/10-5)
	}
	quiet := f.id("quiet")
	require.False(f.t, gone(quiet)())
	f.remove("quiet")
	kit.Eventually(f.t, time.Minute, "no object of the topic is left", gone(quiet))

	// During uploads, with the store down, and across a restart.
	var held atomic.Bool
	f.proxy.Set(func(r *http.Request) kit.Fault {
		if isPut(r) && isSegment(r) {
			held.Store(true)
			return kit.Fault{Delay: 500 * time.Millisecond}
		}
		return kit.Fault{}
	})
	f.create("busy", 2, small(11_200))
	for p := range int32(2) {
		f.write("busy", p, 0, 100, size, time.Time{})
	}
	busy := f.id("busy")
	kit.Eventually(f.t, time.Minute, "an upload is under way", held.Load)
	f.remove("busy")
	f.proxy.Set(func(*http.Request) kit.Fault { return kit.Fault{Drop: true} })
	kit.Eventually(f.t, time.Minute, "tier status says what keeps the deletion", func() bool {
		return len(f.status().DeletionErrors) > 0
	})
	require.Contains(f.t, strings.Join(f.status().DeletionErrors, " "), "busy")
	f.again(true)
	f.proxy.Set(nil)
	kit.Eventually(f.t, 60*time.Second, "no object of either topic is left", func() bool {
		return gone(busy)() && gone(quiet)()
	})
	kit.Eventually(f.t, time.Minute, "the deletion is forgotten", func() bool { return len(f.status().Deleting) == 0 })
}

// Guards against TI-19: remote reads slower than the fetch are started over for
// ever.
func slowReads(f *faults) {
	const size = 1000
	f.create("slow", 2, small(11_200))
	for p := range int32(2) {
		f.write("slow", p, 0, 30, size, time.Time{})
		f.tiered("slow", p, 2)
		f.localOnlyTail("slow", p)
	}
	f.proxy.Set(func(r *http.Request) kit.Fault {
		if r.Method == http.MethodGet && isSegment(r) {
			return kit.Fault{Delay: 2 * time.Second}
		}
		return kit.Fault{}
	})
	readers := kit.NewWorkers(f.t)
	for p := range int32(2) {
		readers.Go(func() { f.check("slow", p, 0, 30, size) })
	}
	readers.Wait()
	require.LessOrEqual(f.t, f.proxy.FirstGets(f.Server), int64(2*2*2), "no read was started over")
}

// Guards against TI-27: what is acknowledged is not readable before its upload.
func blockedUploads(f *faults) {
	f.proxy.Set(func(*http.Request) kit.Fault { return kit.Fault{Drop: true} })
	f.create("acked", 1, small(11_200))
	for n := range int64(40) {
		f.write("acked", 0, n, 1, 1000, time.Time{})
		require.Equal(f.t, n+1, f.offset("acked", 0, -1))
	}
	c := kit.Dial(f.t, f.Addr)
	for n := range int64(40) {
		p := c.Call(kit.Fetch(12, "acked", 0, n, 1)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		require.Zero(f.t, p.ErrorCode)
		require.EqualValues(f.t, 40, p.HighWatermark)
		require.NotEmpty(f.t, p.RecordBatches)
	}
	f.check("acked", 0, 0, 40, 1000)
}

// Guards against TI-33: lost uploads leave a hole.
// While the store fails, writes and local reads go on, and no segment leaves the
// disk before it is published. Afterwards everything arrives.
func storeDown(f *faults) {
	const size = 1000
	f.create("outage", 2, map[string]string{
		"internal.segment.bytes": "11200",
		"local.retention.ms":     "1000",
		"file.delete.delay.ms":   "100",
	})
	f.write("outage", 0, 0, 50, size, time.Time{})
	f.write("outage", 1, 0, 50, size, time.Time{})
	f.tiered("outage", 0, 3)
	n := int64(50)
	phase := 2 * time.Second
	if kit.Long() {
		phase = 150 * time.Second
	}
	drop, busy := kit.Fault{Drop: true}, kit.Fault{Status: http.StatusServiceUnavailable}
	pace := time.NewTicker(200 * time.Millisecond) // each tick adds a segment that waits for the store
	defer pace.Stop()
	for _, outage := range []struct {
		name                 string
		segment, write, read kit.Fault // segment applies to half of the segment uploads
	}{
		{"down", drop, drop, drop},
		{"503", busy, busy, busy},
		{"cut bodies", drop, drop, kit.Fault{CutAfter: 100}},
		{"lost answers", kit.Fault{LoseAnswer: true}, busy, drop},
	} {
		var hits atomic.Int64
		f.proxy.Set(func(r *http.Request) kit.Fault {
			hits.Add(1)
			switch {
			case r.Method == http.MethodGet || (r.Method == http.MethodHead && outage.read.CutAfter == 0):
				return outage.read
			case isPut(r) && isSegment(r) && rand.IntN(2) == 0:
				return outage.segment
			}
			return outage.write
		})
		for limit := time.Now().Add(phase); time.Now().Before(limit); <-pace.C {
			f.write("outage", 0, n, 10, size, time.Time{})
			f.write("outage", 1, n, 10, size, time.Time{})
			n += 10
			for _, p := range f.status().Partitions {
				require.LessOrEqual(f.t, p.LocalStartOffset, p.RemoteEndOffset, "%s: no hole (I4)", outage.name)
			}
		}
		kit.Eventually(f.t, time.Minute, outage.name+": tier status reports the failure", func() bool {
			store := status(f.t, f.Server).Store
			return hits.Load() > 0 && !store.OK && store.LastError != ""
		})
		f.check("outage", 0, n-1, n, size) // local reads go on
	}
	f.proxy.Set(nil)
	for p := range int32(2) {
		kit.Eventually(f.t, 5*time.Minute, "everything arrives", func() bool {
			return f.partition("outage", p).PendingSegments == 0
		})
		require.Equal(f.t, n, f.offset("outage", p, -1))
		f.check("outage", p, 0, n, size)
	}
	kit.Eventually(f.t, time.Minute, "the store is well and local retention holds again", func() bool {
		return f.status().Store.OK && kit.FileBytes(f.t, filepath.Join(f.Dir, "logs"), ".log") <= 2*11200
	})
	f.agree()
}

// Guards against TI-35: some partitions stop deleting local segments.
func unevenLoad(f *faults) {
	const size, partitions = 1000, 50
	run := 3 * time.Second
	if kit.Long() {
		run = 10 * time.Minute
	}
	f.proxy.Set(func(*http.Request) kit.Fault {
		switch rand.IntN(100) {
		case 0:
			return kit.Fault{Status: http.StatusInternalServerError}
		case 1:
			return kit.Fault{LoseAnswer: true}
		}
		return kit.Fault{}
	})
	f.create("uneven", partitions, small(11_200, "local.retention.bytes", "22400"))
	end := make([]int64, partitions)
	for limit, round := time.Now().Add(run), 0; time.Now().Before(limit); round++ {
		p := int32(rand.ExpFloat64()*8) % partitions
		f.write("uneven", p, end[p], 20, size, time.Time{})
		end[p] += 20
	}
	kit.Eventually(f.t, time.Minute, "every partition is under its local limit", func() bool {
		for _, p := range f.status().Partitions {
			if p.LocalBytes > 22400+2*11200 || p.PendingSegments > 0 {
				return false
			}
		}
		return true
	})
	f.proxy.Set(nil)
	for _, p := range []int32{0, 1, 7, 23} {
		f.check("uneven", p, 0, end[p], size)
	}
}

// Guards against OP-03: SlowDown is taken for a hard error.
func slowDown(f *faults) {
	const size = 1000
	busy := kit.Fault{Status: http.StatusServiceUnavailable}
	f.proxy.Set(func(*http.Request) kit.Fault {
		if rand.IntN(10) < 3 {
			return busy
		}
		return kit.Fault{}
	})
	f.create("busy", 2, small(11_200, "retention.bytes", "60000"))
	f.create("kept", 1, small(11_200))
	write := func(from, n int64) {
		f.write("busy", 0, from, n, size, time.Time{})
		f.write("kept", 0, from, n, size, time.Time{})
	}
	write(0, 150)
	kit.Eventually(f.t, time.Minute, "with a third of all calls refused everything is done, slower", func() bool {
		return f.offset("busy", 0, -2) > 50 && f.partition("kept", 0).PendingSegments == 0
	})
	f.check("kept", 0, 0, 150, size)
	f.proxy.Set(func(*http.Request) kit.Fault { return busy })
	before := f.proxy.Puts() + f.proxy.Gets()
	limit := time.Now().Add(4 * time.Second)
	if kit.Long() {
		limit = time.Now().Add(time.Minute)
	}
	pace := time.NewTicker(100 * time.Millisecond) // a segment a tick waits for the store
	defer pace.Stop()
	n := int64(150)
	for ; time.Now().Before(limit); n += 10 {
		<-pace.C
		write(n, 10)
		f.check("kept", 0, f.offset("kept", 0, -1)-5, n+10, size) // local data
	}
	require.Less(f.t, f.proxy.Puts()+f.proxy.Gets()-before, int64(400), "calls back off")
	f.proxy.Set(nil)
	kit.Eventually(f.t, time.Minute, "recovery", func() bool {
		return f.status().Store.OK && f.partition("kept", 0).PendingSegments == 0 &&
			f.partition("busy", 0).PendingSegments == 0
	})
	f.check("kept", 0, 0, n, size)
	f.agree()
}

// read fetches once, until the answer is not a timeout, and returns its error.
func (f *faults) read(topic string, offset int64) error {
	c := kit.Dial(f.t, f.Addr)
	var err error
	kit.Eventually(f.t, time.Minute, "the fetch is decided", func() bool {
		req := kit.Fetch(12, topic, 0, offset, 1)
		req.MaxWaitMillis = 500 // after a longer wait, a slow store omits the partition
		p := c.Call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		err = kerr.ErrorForCode(p.ErrorCode)
		return (err != nil && !errors.Is(err, kerr.RequestTimedOut)) || len(p.RecordBatches) > 0
	})
	return err
}

// prepare makes a topic of ten remote segments and another one beside it.
func (f *faults) prepare() []string {
	for _, topic := range []string{"hurt", "well"} {
		f.create(topic, 1, small(11_200))
		f.write(topic, 0, 0, 100, 1000, time.Time{})
		f.tiered(topic, 0, 9)
		f.localOnlyTail(topic, 0)
	}
	id := f.id("hurt")
	var keys []string
	for _, k := range f.liveKeys() {
		if strings.Contains(k, id) {
			keys = append(keys, k)
		}
	}
	return keys
}

func corruptObject(f *faults) {
	keys := f.prepare()
	cl, bucket, ctx := f.m.Client(), f.m.Bucket, f.t.Context()
	o, err := cl.GetObject(ctx, bucket, keys[4], minio.GetObjectOptions{})
	require.NoError(f.t, err)
	var data bytes.Buffer
	_, err = data.ReadFrom(o)
	require.NoError(f.t, err)
	data.Bytes()[data.Len()/3] ^= 0x40
	_, err = cl.PutObject(ctx, bucket, keys[4], &data, int64(data.Len()), minio.PutObjectOptions{})
	require.NoError(f.t, err)
	require.Error(f.t, f.read("hurt", 45))
	f.logged(keys[4], "the log names the object")
	const timedOut = "REQUEST_TIMED_OUT: partition 0 has records below offset 100, but none came within 3s"
	for _, flags := range [][]string{nil, {"--group", "readers"}} {
		args := append([]string{"consume", "hurt", "--exit-at-end", "--timeout", "3s"}, flags...)
		// On a busy machine, the timeout can pass before the first fetch.
		kit.Eventually(f.t, time.Minute, fmt.Sprint(args, " names the partition"), func() bool {
			_, says, code := f.CLI("", args...)
			require.Equal(f.t, 1, code, "who reads to the end does not wait for ever in silence")
			return strings.Contains(says, timedOut)
		})
	}
	f.check("hurt", 0, 0, 40, 1000)
	f.check("hurt", 0, 50, 100, 1000)
	f.check("well", 0, 0, 100, 1000)
	f.write("hurt", 0, 100, 20, 1000, time.Time{})
	f.tiered("hurt", 0, 10)
}

// logged waits for a log line, which another goroutine may write after the
// request has failed.
func (f *faults) logged(text, what string) {
	f.t.Helper()
	kit.Eventually(f.t, time.Minute, what, func() bool { return strings.Contains(f.Log(), text) })
}

func missingObject(f *faults) {
	keys := f.prepare()
	require.NoError(f.t, f.m.Client().RemoveObject(f.t.Context(), f.m.Bucket, keys[4], minio.RemoveObjectOptions{}))
	require.Error(f.t, f.read("hurt", 45))
	f.again(true)
	require.Error(f.t, f.read("hurt", 45))
	f.logged(keys[4], "the log names the object")
	f.check("hurt", 0, 0, 40, 1000)
	f.check("hurt", 0, 50, 100, 1000)
	f.check("well", 0, 0, 100, 1000)
	require.Contains(f.t, f.liveKeys(), keys[4], "nothing is forgotten because of an answer of the store")
}

func emptiedBucket(f *faults) {
	f.prepare()
	f.write("well", 0, 100, 5, 1000, time.Time{})
	f.tiered("well", 0, 10) // the write has sealed a segment, whose upload must not race with the deletes
	f.localOnlyTail("well", 0)
	for _, k := range f.keys("") {
		require.NoError(f.t, f.m.Client().RemoveObject(f.t.Context(), f.m.Bucket, k, minio.RemoveObjectOptions{}))
	}
	local := f.offset("well", 0, -4)
	require.Error(f.t, f.read("hurt", 45))
	f.check("well", 0, local, 105, 1000)
	// A running broker reads the owner object now and then, so either process may be the one that notices.
	f.Kill()
	noticed := strings.Contains(f.Log(), "someone emptied it")
	f.again(true)
	require.Error(f.t, f.read("hurt", 45))
	if !noticed {
		f.logged("someone emptied it", "the log says that the bucket was emptied")
	}
	f.check("well", 0, local, 105, 1000)
	live := f.partition("well", 0).RemoteSegments
	f.write("well", 0, 105, 100, 1000, time.Time{})
	f.tiered("well", 0, live+8)
	f.localOnlyTail("well", 0)
	f.check("well", 0, local, 205, 1000)
	require.Zero(f.t, f.offset("well", 0, -2), "nothing is dropped because of an answer of the store")
}

func restartDuringOutage(f *faults) {
	const size = 1000
	f.create("down", 1, small(11_200))
	f.write("down", 0, 0, 60, size, time.Time{})
	f.tiered("down", 0, 4)
	f.localOnlyTail("down", 0)
	f.proxy.Set(func(*http.Request) kit.Fault { return kit.Fault{Drop: true} })
	f.write("down", 0, 60, 60, size, time.Time{})
	for i := range 3 {
		f.again(i%2 == 0)
		local := f.offset("down", 0, -4)
		f.check("down", 0, local, 120, size)
		require.Zero(f.t, f.offset("down", 0, -2))
	}
	code, response := f.Get("/readyz")
	require.Equal(f.t, 200, code)
	kit.Eventually(f.t, time.Minute, "readiness says that the tier is degraded", func() bool {
		_, response = f.Get("/readyz")
		return strings.Contains(response, "degraded")
	})
	f.proxy.Set(nil)
	f.tiered("down", 0, 8)
	f.check("down", 0, 0, 120, size)
	f.agree()
}

// A full store refuses the claim too. With no upload pending, nothing else shows it.
func fullStore(f *faults) {
	f.writeSmall("big")
	kit.Eventually(f.t, time.Minute, "no upload is pending", func() bool {
		return f.partition("big", 0).PendingSegments == 0
	})
	f.proxy.Set(func(r *http.Request) kit.Fault {
		if r.Method == http.MethodPut {
			return kit.Fault{Status: http.StatusBadRequest, Code: "XMinioAdminBucketQuotaExceeded"}
		}
		return kit.Fault{}
	})
	f.reports("give it room")
	_, response := f.Get("/readyz")
	require.Contains(f.t, kit.JSONFields(response, "tier"), "degraded")
	f.remove("big")
	kit.Eventually(f.t, time.Minute, "the deletion names the cause", func() bool {
		return strings.Contains(strings.Join(f.status().DeletionErrors, "\n"), "raise the quota")
	})
	require.NotEmpty(f.t, segments(f.keys("")))
	f.proxy.Set(nil)
	kit.Eventually(f.t, time.Minute, "the store is freed and in order", func() bool {
		_, response = f.Get("/readyz")
		return len(segments(f.keys(""))) == 0 && f.status().Store.OK && kit.HasJSONField(response, "tier", "ok")
	})
}
