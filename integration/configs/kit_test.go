package configs

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

func TestMain(m *testing.M) { kit.MainInMemory(m) }

const (
	ofTopic  = kmsg.ConfigResourceTypeTopic
	ofBroker = kmsg.ConfigResourceTypeBroker
	// waitTimeout is shorter than in other suites, because a row that shortens a timer must fail if the timer keeps its
	// default. The shortest such default is 30 s.
	waitTimeout = 25 * time.Second
)

// quick makes every timer of retention, tier and checkpoints short.
func quick(more ...map[string]string) map[string]string {
	set := map[string]string{
		"log.retention.check.interval.ms":         "50",
		"log.initial.task.delay.ms":               "50",
		"log.flush.offset.checkpoint.interval.ms": "50",
		"remote.log.manager.task.interval.ms":     "50",
		"remote.manifest.interval.ms":             "100",
		"remote.object.delete.delay.ms":           "50",
		"remote.recovery.window.ms":               "0",
		"disk.reserved.bytes":                     "0",
		"log.cleaner.backoff.ms":                  "50",
	}
	for _, m := range more {
		maps.Copy(set, m)
	}
	return set
}

// start starts a server whose tier is a directory.
func start(t *testing.T, set ...map[string]string) *running {
	t.Helper()
	dir := t.TempDir()
	all := quick(map[string]string{
		"remote.store.url":          "file://" + filepath.Join(dir, "tier"),
		"log.remote.storage.enable": "false",
	})
	for _, m := range set {
		maps.Copy(all, m)
	}
	s := kit.New(t, dir, all)
	s.MustStart()
	return &running{Server: s, t: t}
}

// running is a running server.
type running struct {
	*kit.Server
	t *testing.T
}

// to is the server as another test sees it.
func (ru *running) to(t *testing.T) *running { return &running{Server: ru.Server, t: t} }

// ask sends a request on a connection of its own and returns the answer.
func ask[R kmsg.Response](n *running, req kmsg.Request) R {
	n.t.Helper()
	c := kit.Dial(n.t, n.Addr)
	defer c.Close()
	return c.Call(req).(R)
}

var topics atomic.Int64

// create creates a topic under a fresh name and waits until it can be written.
// Configs are key=value.
func (ru *running) create(partitions int32, configs ...string) string {
	ru.t.Helper()
	name := fmt.Sprintf("t-%d", topics.Add(1))
	resp := ru.tryCreate(name, partitions, 1, configs...)
	require.NoError(ru.t, kerr.ErrorForCode(resp.ErrorCode), "%v", resp.ErrorMessage)
	ru.writable(name, partitions)
	return name
}

func (ru *running) writable(name string, partitions int32) {
	ru.t.Helper()
	kit.Eventually(ru.t, waitTimeout, "every partition has offsets", func() bool {
		for p := range partitions {
			if ru.lookup(name, p, -1).ErrorCode != 0 {
				return false
			}
		}
		return true
	})
}

func (ru *running) tryCreate(
	name string, partitions int32, replication int16, configs ...string,
) kmsg.CreateTopicsResponseTopic {
	ru.t.Helper()
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = name, partitions, replication
	for _, kv := range configs {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		k, v, _ := strings.Cut(kv, "=")
		c.Name, c.Value = k, &v
		rt.Configs = append(rt.Configs, c)
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis, req.Topics = 7, 60_000, append(req.Topics, rt)
	return ask[*kmsg.CreateTopicsResponse](ru, req).Topics[0]
}

func (ru *running) remove(name string) int16 {
	ru.t.Helper()
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Version, req.TimeoutMillis = 6, 60_000
	rt := kmsg.NewDeleteTopicsRequestTopic()
	rt.Topic = &name
	req.Topics = append(req.Topics, rt)
	return ask[*kmsg.DeleteTopicsResponse](ru, req).Topics[0].ErrorCode
}

// alter sets keys, key=value, or removes those without a =.
func (ru *running) alter(
	kind kmsg.ConfigResourceType, name string, changes ...string,
) kmsg.IncrementalAlterConfigsResponseResource {
	ru.t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version = 1
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kind, name
	for _, kv := range changes {
		c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		k, v, ok := strings.Cut(kv, "=")
		c.Name, c.Value, c.Op = k, &v, kmsg.IncrementalAlterConfigOpSet
		if !ok {
			c.Value, c.Op = nil, kmsg.IncrementalAlterConfigOpDelete
		}
		r.Configs = append(r.Configs, c)
	}
	req.Resources = append(req.Resources, r)
	return ask[*kmsg.IncrementalAlterConfigsResponse](ru, req).Resources[0]
}

func (ru *running) mustAlter(kind kmsg.ConfigResourceType, name string, changes ...string) {
	ru.t.Helper()
	r := ru.alter(kind, name, changes...)
	require.NoError(ru.t, kerr.ErrorForCode(r.ErrorCode), "%v: %s", changes, said(r.ErrorMessage))
}

// describe lists a resource's configs by name, with synonyms and documentation.
func (ru *running) describe(
	kind kmsg.ConfigResourceType, name string,
) map[string]kmsg.DescribeConfigsResponseResourceConfig {
	ru.t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version, req.IncludeSynonyms, req.IncludeDocumentation = 4, true, true
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName, r.ConfigNames = kind, name, nil
	req.Resources = append(req.Resources, r)
	resp := ask[*kmsg.DescribeConfigsResponse](ru, req).Resources[0]
	require.NoError(ru.t, kerr.ErrorForCode(resp.ErrorCode))
	out := map[string]kmsg.DescribeConfigsResponseResourceConfig{}
	for _, c := range resp.Configs {
		out[c.Name] = c
	}
	return out
}

// batch holds one record of about so many bytes, with a timestamp.
func batch(size int, stamp time.Time) []byte {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	b.Add(stamp.UnixMilli(), []byte("key"), bytes.Repeat([]byte("x"), size))
	return b.Build()
}

// put produces a batch and returns the answer.
func (ru *running) put(topic string, partition int32, batch []byte) kmsg.ProduceResponseTopicPartition {
	ru.t.Helper()
	return ask[*kmsg.ProduceResponse](ru, kit.Produce(9, topic, partition, batch)).Topics[0].Partitions[0]
}

// write produces single records of a size with a timestamp.
func (ru *running) write(topic string, count, size int, stamp time.Time) {
	ru.t.Helper()
	c := kit.Dial(ru.t, ru.Addr)
	defer c.Close()
	for range count {
		resp := c.Call(kit.Produce(9, topic, 0, batch(size, stamp))).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		require.NoError(ru.t, kerr.ErrorForCode(resp.ErrorCode))
	}
}

// lookup asks for an offset: -1 the end, -2 the start, -4 the local start, -5 the
// last one in the tier.
func (ru *running) lookup(topic string, partition int32, timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	ru.t.Helper()
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID, req.TimeoutMillis = 10, -1, 60_000
	rt := kmsg.NewListOffsetsRequestTopic()
	rt.Topic = topic
	rp := kmsg.NewListOffsetsRequestTopicPartition()
	rp.Partition, rp.Timestamp, rp.CurrentLeaderEpoch = partition, timestamp, -1
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return ask[*kmsg.ListOffsetsResponse](ru, req).Topics[0].Partitions[0]
}

func (ru *running) start(topic string) int64 { ru.t.Helper(); return ru.lookup(topic, 0, -2).Offset }

func (ru *running) localStart(topic string) int64 {
	ru.t.Helper()
	return ru.lookup(topic, 0, -4).Offset
}

// uploaded is how many records of a tiered topic are in the tier.
func (ru *running) uploaded(topic string) int64 {
	ru.t.Helper()
	return ru.lookup(topic, 0, -5).Offset + 1
}

// fetch reads one partition's first batches.
func (ru *running) fetch(topic string, offset int64, most int32) []byte {
	ru.t.Helper()
	return ask[*kmsg.FetchResponse](ru, kit.Fetch(12, topic, 0, offset, most)).Topics[0].Partitions[0].RecordBatches
}

// files lists the names of a partition's folder that end in suffix.
func (ru *running) files(topic string, partition int, suffix string) []string {
	ru.t.Helper()
	entries, err := os.ReadDir(filepath.Join(ru.Dir, "logs", fmt.Sprintf("%s-%d", topic, partition)))
	require.NoError(ru.t, err)
	var names []string
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			names = append(names, e.Name())
		}
	}
	return names
}

// segments is how many segments a partition has.
func (ru *running) segments(topic string, partition int) int {
	ru.t.Helper()
	return len(ru.files(topic, partition, ".log"))
}

// objects lists the segment objects of a topic in the tier.
func (ru *running) objects(topic string) []string {
	ru.t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	rt := kmsg.NewMetadataRequestTopic()
	rt.Topic = &topic
	req.Topics = append(req.Topics, rt)
	id := base64.RawURLEncoding.EncodeToString(sliceOf(ask[*kmsg.MetadataResponse](ru, req).Topics[0].TopicID))
	var out []string
	for path := range kit.Files(ru.t, filepath.Join(ru.Dir, "tier"), "") {
		if strings.Contains(path, id) && strings.Contains(filepath.Base(path), "seg") {
			out = append(out, path)
		}
	}
	return out
}

func sliceOf(id [16]byte) []byte { return id[:] }

func (ru *running) eventually(what string, done func() bool) {
	ru.t.Helper()
	kit.Eventually(ru.t, waitTimeout, what, done)
}

// applied returns once every change of before it was called is applied: an answer
// to a change says that it is recorded, and changes are applied in order. Several
// may be applied at once, two with an answer between them are not.
func (ru *running) applied() {
	ru.t.Helper()
	ru.create(1)
	ru.create(1)
}

// passed returns once retention has looked at every partition at least once
// since it was called: a partition that loses everything loses it twice.
func (ru *running) passed() {
	ru.t.Helper()
	topic := ru.create(1, "retention.ms=1", "internal.segment.bytes=200", "cleanup.policy=delete",
		"file.delete.delay.ms=0")
	for round := range int64(2) {
		ru.write(topic, 2, 100, time.Now().Add(-time.Hour))
		ru.eventually("a retention pass", func() bool { return ru.start(topic) >= 2*round+1 })
	}
}

// archived returns once the archiver has had two segments of another topic in
// turn, each after its interval.
func (ru *running) archived() {
	ru.t.Helper()
	topic := ru.create(1, "remote.storage.enable=true", "internal.segment.bytes=200", "remote.copy.lag.ms=0",
		"remote.copy.lag.bytes=-1")
	for round := range int64(2) {
		ru.write(topic, 2, 100, time.Now())
		ru.eventually("a segment goes to the tier", func() bool { return ru.uploaded(topic) >= 2*round+1 })
	}
}

func said(message *string) string {
	if message == nil {
		return ""
	}
	return *message
}
