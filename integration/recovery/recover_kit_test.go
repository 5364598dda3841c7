package recovery

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/report"
	"strandline/integration/kit"
	"strandline/tiering/flush"
	"strandline/tiering/recovery"
)

// site is a cluster under test, with what its commands and clients need to log in.
type site struct {
	*kit.Cluster
	t     *testing.T
	flags []string
	login []kgo.Opt
}

// startSite starts brokers whose tier works at short intervals.
func startSite(t *testing.T, brokers int, set map[string]string) *site {
	return &site{Cluster: kit.StartCluster(t, brokers, shortIntervals(set)), t: t}
}

func shortIntervals(set map[string]string) map[string]string {
	all := map[string]string{
		"remote.manifest.interval.ms":          "500",
		"remote.log.manager.task.interval.ms":  "200",
		"remote.object.delete.delay.ms":        "0",
		"log.retention.check.interval.ms":      "200",
		"log.cleaner.backoff.ms":               "200",
		"log.initial.task.delay.ms":            "0",
		"offsets.topic.num.partitions":         "3",
		"transaction.state.log.num.partitions": "1",
	}
	maps.Copy(all, set)
	return all
}

func folderStore(t *testing.T) (string, map[string]string) {
	dir := t.TempDir()
	return dir, map[string]string{"remote.store.url": "file://" + dir}
}

// filesIn returns the files of a store whose names contain a text.
func filesIn(t *testing.T, dir, text string) (files []string) {
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.Contains(d.Name(), text) {
			files = append(files, path)
		}
		return nil // a running broker may delete a file
	}))
	return files
}

func (s *site) try(args ...string) (stdout, stderr string, code int) {
	return s.Node(1).CLI("", slices.Concat(args, s.flags, []string{"--timeout", "60s"})...)
}

func (s *site) run(args ...string) string {
	s.t.Helper()
	out, stderr, code := s.try(args...)
	require.Zero(s.t, code, "%v: %s%s", args, out, stderr)
	return out
}

func (s *site) refused(text string, args ...string) {
	s.t.Helper()
	out, stderr, code := s.try(args...)
	require.Equal(s.t, 1, code, "%v: %s%s", args, out, stderr)
	require.Contains(s.t, stderr, text)
}

func (s *site) recover(args ...string) (plan recovery.Plan) {
	s.t.Helper()
	require.NoError(s.t,
		json.Unmarshal([]byte(s.run(append([]string{"tier", "recover", "-o", "json"}, args...)...)), &plan))
	return plan
}

func (s *site) client(opts ...kgo.Opt) *kgo.Client { return s.Client(append(opts, s.login...)...) }

func (s *site) admin() *kadm.Client { return kadm.NewClient(s.client()) }

// create makes a tiered topic in which each large batch is an object.
func (s *site) create(name string, partitions int32, configs ...string) {
	s.t.Helper()
	set := map[string]*string{}
	for _, c := range append([]string{"remote.storage.enable=true", "internal.segment.bytes=2048", "segment.ms=500"},
		configs...) {
		key, value, _ := strings.Cut(c, "=")
		set[key] = &value
	}
	_, err := s.admin().CreateTopic(s.t.Context(), partitions, int16(len(s.Nodes)), set, name)
	require.NoError(s.t, err)
}

// fill writes one batch for each object and partition. Keys repeat after three batches.
func (s *site) fill(topic string, partitions int32, objects int, label string) {
	s.t.Helper()
	client := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	for i := range objects {
		var records []*kgo.Record
		for p := range partitions {
			records = append(records, &kgo.Record{
				Topic:     topic,
				Partition: p,
				Key:       fmt.Append(nil, i%3),
				Value:     fmt.Appendf(nil, "%s-%d-%01200d", label, i, p),
			})
		}
		require.NoError(s.t, client.ProduceSync(s.t.Context(), records...).FirstErr())
	}
}

func (s *site) tier(topic string) (status report.Tier) {
	require.NoError(s.t, json.Unmarshal([]byte(s.run("tier", "status", topic, "-o", "json")), &status))
	return status
}

// records returns the committed records of some topics by partition, as offset, key and a hash of the rest.
func (s *site) records(topics ...string) map[string][]string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*kit.ClusterTimeout)
	defer cancel()
	left := map[string]int64{}
	kit.Eventually(s.t, kit.ClusterTimeout, "every partition has a leader", func() bool {
		admin := s.admin()
		defer admin.Close()
		ends, err := admin.ListEndOffsets(ctx, topics...)
		ends.Each(func(o kadm.ListedOffset) { left[fmt.Sprint(o.Topic, "-", o.Partition)] = o.Offset })
		return err == nil && ends.Error() == nil
	})
	maps.DeleteFunc(left, func(_ string, end int64) bool { return end == 0 })
	client := s.client(kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords())
	defer client.Close()
	all := map[string][]string{}
	for len(left) > 0 {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			name := fmt.Sprint(r.Topic, "-", r.Partition)
			if !r.Attrs.IsControl() {
				all[name] = append(all[name],
					fmt.Sprintf("%d %s %x", r.Offset, r.Key, sha256.Sum256(fmt.Append(r.Value, r.Timestamp.UnixMilli()))))
			}
			if r.Offset+1 >= left[name] {
				delete(left, name)
			}
		})
		require.NoError(s.t, ctx.Err(), "unread up to %v", left)
	}
	return all
}

func (s *site) commit(group, topic string, partition int32, offset int64) {
	s.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, Partition: partition, At: offset, LeaderEpoch: -1, Metadata: "note"})
	require.NoError(s.t, s.admin().CommitAllOffsets(s.t.Context(), group, offsets))
}

func (s *site) offsets(group string) map[string]string {
	s.t.Helper()
	fetched, err := s.admin().FetchOffsets(s.t.Context(), group)
	require.NoError(s.t, err)
	all := map[string]string{}
	fetched.Each(func(o kadm.OffsetResponse) {
		all[fmt.Sprint(o.Topic, "-", o.Partition)] = fmt.Sprint(o.At, " ", o.Metadata)
	})
	return all
}

// flush returns once the store has everything. The given topics must be covered.
func (s *site) flush(topics ...string) {
	s.t.Helper()
	var flushed flush.Progress
	kit.Eventually(s.t, kit.ClusterTimeout, "a flush succeeds", func() bool {
		out, stderr, _ := s.try("tier", "flush", "-o", "json")
		flushed = flush.Progress{}
		// A partition may have no leader yet. An open transaction fails the command too, and is left to the caller.
		if json.Unmarshal([]byte(out), &flushed) != nil || !flushed.Done ||
			slices.ContainsFunc(flushed.NotCovered, func(g flush.Gap) bool { return g.Offline }) {
			s.t.Log(stderr)
			return false
		}
		return true
	})
	for _, left := range flushed.NotCovered {
		require.NotContains(s.t, topics, left.Topic, left.Reason)
	}
}

// A recovery takes a broker for dead after four intervals without a renewal of its claim. With slowRenewal, a broker
// that stalls for some seconds still counts as running.
const renewalKey, slowRenewal = "remote.manifest.interval.ms", "3000"

// startAndClaim starts a stopped lone broker with slowRenewal, and waits until it has claimed the store again.
func (s *site) startAndClaim() {
	s.t.Helper()
	s.Node(1).Set(renewalKey, slowRenewal)
	s.Start()
	s.flush()
}
