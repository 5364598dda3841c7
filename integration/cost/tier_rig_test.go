package cost

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/integration/kit/distant"
)

const (
	coldTopic = "cold"
	// waitTimeout is the longest wait for any step.
	waitTimeout = 3 * time.Minute
)

// rig is a broker with a distant store and one tiered topic.
type rig struct {
	t     testing.TB
	store *distant.Store
	srv   *kit.Server
	ends  map[int32]int64 // remote end offsets, by partition
}

// hurried are the timers that move data to the tier. They are short until the data is there.
var hurried = []string{
	"log.initial.task.delay.ms", "log.retention.check.interval.ms", "log.segment.delete.delay.ms",
	"remote.log.manager.task.interval.ms",
}

func newRig(t testing.TB) *rig {
	if b, ok := t.(*testing.B); ok {
		b.ReportMetric(0, "ns/op")
	}
	store := distant.Start(t)
	set := store.Properties()
	for _, key := range hurried {
		set[key] = "100"
	}
	return &rig{t: t, store: store, srv: kit.Start(t, set)}
}

func (r *rig) admin() *kadm.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.srv.Addr))
	require.NoError(r.t, err)
	return kadm.NewClient(client)
}

func (r *rig) create(topic string, partitions int, config map[string]string) {
	admin, values := r.admin(), map[string]*string{}
	defer admin.Close()
	for key, value := range config {
		values[key] = &value
	}
	_, err := admin.CreateTopic(r.t.Context(), int32(partitions), 1, values, topic)
	require.NoError(r.t, err)
	r.awaitLeaders(topic)
}

// awaitLeaders waits for the named topics, or for all.
func (r *rig) awaitLeaders(topics ...string) {
	admin := r.admin()
	defer admin.Close()
	kit.Eventually(r.t, waitTimeout, "the partitions are led", func() bool {
		ends, err := admin.ListEndOffsets(r.t.Context(), topics...)
		return err == nil && len(ends) > 0 && ends.Error() == nil
	})
}

type tierPartition struct {
	Topic                                              string
	Partition                                          int32
	LocalStartOffset, RemoteEndOffset, PendingSegments int64
}

// awaitTier waits until every partition has uploaded its sealed segments and meets a condition.
func (r *rig) awaitTier(partitions int, what string, done func(tierPartition) bool) {
	kit.Eventually(r.t, waitTimeout, what, func() bool {
		var status struct{ Partitions []tierPartition }
		_, page := r.srv.Get("/tier/status")
		require.NoError(r.t, json.Unmarshal([]byte(page), &status))
		r.ends = map[int32]int64{}
		for _, p := range status.Partitions {
			if p.PendingSegments == 0 && p.RemoteEndOffset > 0 && done(p) {
				r.ends[p.Partition] = p.RemoteEndOffset
			}
		}
		return len(r.ends) == partitions
	})
}

// archive writes about size bytes to each partition, waits until only the store has them,
// and returns the partitions.
func (r *rig) archive(partitions, size, segment int) (all []int32) {
	r.create(coldTopic, partitions, map[string]string{
		"remote.storage.enable":  "true",
		"internal.segment.bytes": strconv.Itoa(segment),
		"local.retention.bytes":  "1",
	})
	var sealed int64
	for p := range int32(partitions) {
		sealed, all = r.fill(p, size, segment), append(all, p)
	}
	r.awaitTier(partitions, "only the store has the segments", func(p tierPartition) bool {
		return p.LocalStartOffset >= sealed
	})
	for _, p := range all {
		r.ends[p] = sealed // retention may also move the last batch to the tier
	}
	for _, key := range hurried {
		r.srv.Set(key, "-")
	}
	return all
}

// upload writes a backlog while uploads are off, and measures its upload.
func (r *rig) upload(size, segment int) usage {
	const off = "remote.log.copy.disable"
	r.store.DiscardAbove(smallSegment / 2)
	r.create(coldTopic, 1, map[string]string{
		"remote.storage.enable": "true",
		"segment.bytes":         strconv.Itoa(segment),
		off:                     "true",
		"local.retention.bytes": "-2",
		"local.retention.ms":    "-2",
	})
	sealed := r.fill(0, size, segment)
	r.restart()
	return r.measure(distant.Cloud, func() {
		r.alter(off, "false")
		r.awaitTier(1, "the backlog is uploaded", func(p tierPartition) bool { return p.RemoteEndOffset >= sealed })
	})
}

// restart gives the broker a new process and an empty cache.
func (r *rig) restart() {
	r.store.Reset(distant.Link{})
	require.Zero(r.t, r.srv.Stop())
	require.NoError(r.t, os.RemoveAll(filepath.Join(r.srv.Dir, "cache")))
	r.srv.MustStart()
	r.awaitLeaders()
	r.awaitIdleStore()
}

func (r *rig) awaitIdleStore() {
	kit.Eventually(r.t, waitTimeout, "the store is idle", func() bool { return r.store.IdleFor(200 * time.Millisecond) })
}

// warmMemory prepares the pages of a full cache. That takes seconds, so a trial with
// a small size goes without.
func (r *rig) warmMemory() (release func()) {
	const cacheMiB = 1024
	if *tierMiB < cacheMiB {
		return func() {}
	}
	return prepareLoad(r.t, cacheMiB*mib)
}

// cachedBytes is the size of the broker's cache directory.
func (r *rig) cachedBytes() float64 { return r.srv.Metric("strandline_cache_bytes") }

// usage is what a load took. The counts include requests that outlasted it.
type usage struct {
	distant.Counts
	took, cpu time.Duration // cpu is the broker's
	busyCores float64       // broker, store and client together
}

func (r *rig) measure(link distant.Link, load func()) usage {
	runtime.GC() // the store's collection does not fall into the load
	r.store.Reset(link)
	defer r.profile()()
	cpu := func(pid int) time.Duration { return kit.ProcessOf(r.t, pid).CPU }
	broker, own, start := cpu(r.srv.Pid()), cpu(os.Getpid()), time.Now()
	load()
	u := usage{took: time.Since(start), cpu: cpu(r.srv.Pid()) - broker}
	u.busyCores = float64(u.cpu+cpu(os.Getpid())-own) / float64(u.took)
	r.awaitIdleStore()
	u.Counts = r.store.Counts()
	return u
}

// profile starts a CPU profile of the broker if -tier.profiles is set. A benchmark with
// several loads keeps that of the last.
func (r *rig) profile() (save func()) {
	if *tierProfiles == "" {
		return func() {}
	}
	conn, err := net.Dial("tcp", strings.TrimPrefix(r.srv.Admin, "http://"))
	require.NoError(r.t, err)
	_, err = fmt.Fprintf(conn, "GET /debug/pprof/profile?seconds=%.0f HTTP/1.1\r\nHost: %s\r\n\r\n",
		waitTimeout.Seconds(), conn.RemoteAddr())
	require.NoError(r.t, err)
	return func() {
		defer conn.Close()
		// The end of the request stream ends the profile early, and the response still arrives.
		require.NoError(r.t, conn.(*net.TCPConn).CloseWrite())
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(r.t, err)
		body, err := io.ReadAll(resp.Body)
		require.NoError(r.t, err)
		require.Equal(r.t, http.StatusOK, resp.StatusCode, "%s", body)
		require.NoError(r.t, os.MkdirAll(*tierProfiles, 0o755))
		name := strings.ReplaceAll(strings.TrimPrefix(r.t.Name(), "BenchmarkTier/"), "/", "-") + ".pprof"
		require.NoError(r.t, os.WriteFile(filepath.Join(*tierProfiles, name), body, 0o644))
	}
}
