package cluster

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

const (
	keyedKeys    = 20
	levelFeature = "strandline.version"
)

// keyedCluster is a cluster with short timers for the tier and for compaction.
type keyedCluster struct {
	*kit.Cluster
	t     *testing.T
	store string
}

func newKeyedCluster(t *testing.T, nodes int) *keyedCluster {
	store := t.TempDir()
	return &keyedCluster{
		t:     t,
		store: store,
		Cluster: kit.NewCluster(t, nodes, map[string]string{
			"remote.store.url":                    "file://" + store,
			"log.cleaner.backoff.ms":              "100",
			"log.retention.check.interval.ms":     "100",
			"log.initial.task.delay.ms":           "100",
			"log.segment.delete.delay.ms":         "100",
			"remote.log.manager.task.interval.ms": "100",
			"remote.manifest.interval.ms":         "300",
			"remote.object.delete.delay.ms":       "200",
		}),
	}
}

// keyedTopic is a topic of one partition, and the latest value of each of its keys.
type keyedTopic struct {
	*keyedCluster
	name   string
	client *kgo.Client
	latest map[string]string
	end    int64
}

// topic creates a topic in which each round of writes fills a segment.
func (c *keyedCluster) topic(name string, configs ...string) *keyedTopic {
	c.CreateTopic(name, 1, -1,
		append(configs, "internal.segment.bytes=8000", "delete.retention.ms=100", "min.cleanable.dirty.ratio=0.01")...)
	client := c.Client(kgo.DefaultProduceTopic(name), kgo.ProducerBatchCompression(kgo.NoCompression()))
	return &keyedTopic{keyedCluster: c, name: name, client: client, latest: map[string]string{}}
}

// put writes one record. An empty value is a tombstone.
func (k *keyedTopic) put(key, value string) {
	record := &kgo.Record{Key: []byte(key)}
	delete(k.latest, key)
	if value != "" {
		record.Value, k.latest[key] = []byte(value), value
	}
	require.NoError(k.t, k.client.ProduceSync(k.t.Context(), record).FirstErr())
	k.end = record.Offset + 1
}

// overwrite gives keyedKeys keys a new value in each round.
func (k *keyedTopic) overwrite(rounds int) {
	for n := range rounds * keyedKeys {
		k.put(fmt.Sprint("key-", n%keyedKeys), fmt.Sprint(k.end, strings.Repeat("x", 330)))
	}
}

// records reads the topic, requires the latest values, and returns how many records each key has.
func (k *keyedTopic) records() map[string]int {
	k.t.Helper()
	client := k.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{k.name: {0: kgo.NewOffset().AtStart()}}))
	defer client.Close()
	ctx, cancel := context.WithTimeout(k.t.Context(), kit.ClusterTimeout)
	defer cancel()
	counts, values := map[string]int{}, map[string]string{}
	for next := int64(0); next < k.end; {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			counts[string(r.Key)]++
			values[string(r.Key)], next = string(r.Value), r.Offset+1
		})
		require.NoError(k.t, ctx.Err(), "read %s to offset %d of %d", k.name, next, k.end)
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	require.Equal(k.t, k.latest, values)
	return counts
}

// awaitCompacted waits until a key has at most a value in the active segment and one before it.
func (k *keyedTopic) awaitCompacted() {
	k.t.Helper()
	kit.Eventually(k.t, kit.ClusterTimeout, k.name+" is compacted", func() bool { return k.records()["key-0"] <= 2 })
}

// alter returns the refusal, or "".
func (k *keyedTopic) alter(configs ...string) string {
	args := []string{"topic", "alter", k.name}
	for _, config := range configs {
		args = append(args, "--config", config)
	}
	if _, stderr, code := k.Node(1).CLI("", args...); code != 0 {
		return stderr
	}
	return ""
}

// objects returns the files of the live remote segments, and the offset at which they end.
func (k *keyedTopic) objects() (files []string, end int64) {
	k.t.Helper()
	out, stderr, code := k.Node(1).CLI("", "tier", "ls", k.name, "-o", "json")
	require.Zero(k.t, code, stderr)
	for line := range strings.Lines(out) {
		var s struct {
			LastOffset int64
			Key, State string
		}
		require.NoError(k.t, json.Unmarshal([]byte(line), &s))
		if s.State == "live" {
			files, end = append(files, filepath.Join(k.store, s.Key)), s.LastOffset+1
		}
	}
	return files, end
}

// awaitUploaded waits until the tier has all sealed segments, and returns their files.
func (k *keyedTopic) awaitUploaded() (files []string) {
	k.t.Helper()
	kit.Eventually(k.t, kit.ClusterTimeout, k.name+" is uploaded", func() bool {
		var end int64
		files, end = k.objects()
		return end >= k.end-keyedKeys
	})
	return files
}

// formats returns the format versions of the topic's objects and manifests, as "object 1".
func (k *keyedTopic) formats() map[string]bool {
	k.t.Helper()
	found := map[string]bool{}
	kit.Eventually(k.t, kit.ClusterTimeout, k.name+" has a manifest", func() bool {
		files := k.awaitUploaded()
		manifests, err := filepath.Glob(filepath.Join(filepath.Dir(files[0]), "manifest-*"))
		require.NoError(k.t, err)
		for _, file := range append(files, manifests...) {
			switch b, err := os.ReadFile(file); {
			case err != nil:
				return false // a newer one has replaced it
			case strings.HasSuffix(file, ".seg"):
				footerBytes := binary.BigEndian.Uint32(b[len(b)-16:])
				found[fmt.Sprint("object ", binary.BigEndian.Uint16(b[len(b)-int(footerBytes):]))] = true
			default:
				found[fmt.Sprint("manifest ", b[4])] = true
			}
		}
		return len(manifests) > 0
	})
	return found
}
