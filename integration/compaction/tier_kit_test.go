package compaction

import (
	"encoding/json"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit"
)

const waitTimeout = 2 * time.Minute

// bucket is an object store of a test.
type bucket struct {
	t     testing.TB
	dir   string
	minio *kit.MinIO
	// set points a broker at it, and makes the tier's timers short.
	set map[string]string
}

// newBucket starts a store for the driver "file", "aws" or "minio".
func newBucket(t testing.TB, driver string) *bucket {
	b := &bucket{
		t:   t,
		dir: t.TempDir(),
		set: map[string]string{
			"log.cleaner.backoff.ms":              "100",
			"log.retention.check.interval.ms":     "100",
			"log.initial.task.delay.ms":           "50",
			"log.segment.delete.delay.ms":         "0",
			"remote.log.manager.task.interval.ms": "100",
			"remote.manifest.interval.ms":         "200",
			"remote.object.delete.delay.ms":       "500",
			"remote.recovery.window.ms":           "0",
			"log.remote.storage.compacted.enable": "true",
		},
	}
	b.set["remote.store.url"] = "file://" + b.dir
	if driver != "file" {
		b.minio = kit.StartMinIO(t, "strandline")
		maps.Copy(b.set, b.minio.Properties("tier"))
		b.set["remote.store.driver"] = driver
	}
	return b
}

// objects returns the keys of the segment objects.
func (b *bucket) objects() []string {
	if b.minio != nil {
		return slices.DeleteFunc(b.minio.Keys("tier"), func(key string) bool { return !strings.HasSuffix(key, ".seg") })
	}
	return slices.Collect(maps.Keys(kit.Files(b.t, b.dir, ".seg")))
}

// holds reports whether an object has a text. It reads none that is deleted meanwhile.
func (b *bucket) holds(text string) bool {
	if b.minio == nil {
		return filesHold(b.t, b.dir, text)
	}
	return slices.ContainsFunc(b.objects(), func(key string) bool {
		object, err := b.minio.Client().GetObject(b.t.Context(), b.minio.Bucket, key, minio.GetObjectOptions{})
		require.NoError(b.t, err)
		defer object.Close()
		data, _ := io.ReadAll(object)
		return strings.Contains(string(data), text)
	})
}

func filesHold(t testing.TB, dir, text string) bool {
	for name := range kit.Files(t, dir, "") {
		if !filepath.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
		if data, _ := os.ReadFile(name); strings.Contains(string(data), text) {
			return true
		}
	}
	return false
}

func baseNames(keys []string) (names []string) {
	for _, key := range keys {
		if strings.HasSuffix(key, ".seg") {
			names = append(names, path.Base(key))
		}
	}
	slices.Sort(names)
	return names
}

// liveObjects returns the names of the objects that the catalog has for the topic t.
func liveObjects(t testing.TB, s *kit.Server) []string {
	out, errOut, code := s.CLI("", "tier", "ls", "t")
	require.Zero(t, code, errOut)
	var keys []string
	for row := range strings.Lines(out) {
		if fields := strings.Fields(row); slices.Contains(fields, "live") {
			keys = append(keys, fields...)
		}
	}
	return baseNames(keys)
}

func (b *bucket) awaitNoOrphan(s *kit.Server) {
	kit.Eventually(b.t, waitTimeout, "the store has the live objects and no other", func() bool {
		return slices.Equal(liveObjects(b.t, s), baseNames(b.objects()))
	})
}

// tierRow is the row of the topic t in `tier status`.
type tierRow struct {
	Topic                         string
	RemoteEndOffset, LogEndOffset int64
	PendingSegments               int
	TierCompaction                report.TierCompaction
}

func rowOf(t testing.TB, s *kit.Server) tierRow {
	var response struct{ Partitions []tierRow }
	_, body := s.Get("/tier/status")
	require.NoError(t, json.Unmarshal([]byte(body), &response), body)
	for _, row := range response.Partitions {
		if row.Topic == "t" {
			return row
		}
	}
	return tierRow{}
}

// awaitTierIdle waits until all records are uploaded and indexed, and no rewrite is due.
func awaitTierIdle(t testing.TB, s *kit.Server, limit time.Duration) (row tierRow) {
	kit.Eventually(t, limit, "compaction in the tier comes to rest", func() bool {
		row = rowOf(t, s)
		c := row.TierCompaction
		return row.RemoteEndOffset == row.LogEndOffset && int64(c.IndexedOffset) == row.LogEndOffset &&
			slices.Contains([]string{"clean", "too_little_dead", "delete_retention"}, c.Activity)
	})
	return row
}
