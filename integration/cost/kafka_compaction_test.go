package cost

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

const (
	compactedTopic                  = "compacted"
	compactedRecords, compactedKeys = 2_000_000, 400_000
	// keyedBatchRecords makes batches of 16 KiB, the default size of Java's producer.
	keyedBatchRecords = 128
	// keyedRecordBytesMax is the size of a record with a key of 16 bytes and a value of 100.
	keyedRecordBytesMax = 126
)

// compaction measures a first pass over a new log, and then passes after a tenth of the keys have changed. Both sides
// remove every dead record, and sync what they write.
func (c *comparison) compaction(b *testing.B) {
	random := rand.New(rand.NewPCG(1, 1))
	keys := scaled(compactedKeys)
	first := make([]int, scaled(compactedRecords))
	for i := range first {
		first[i] = random.IntN(keys)
	}
	firstBatches := keyedBatches(first)
	logs := map[*side]*keyedLog{}
	for _, s := range c.sides() {
		logs[s] = newKeyedLog(b, s)
	}
	pass := workload{
		name:      "compaction, first pass",
		topic:     compactedTopic,
		warmUpMax: 130 * time.Second,
		before: func(t *turn) {
			t.deleteTopics(b)
			logs[t.side] = newKeyedLog(b, t.side)
			logs[t.side].write(b, first, firstBatches)
		},
		run: func(t *turn) error {
			err := logs[t.side].compact(b, t)
			if t.counted {
				c.settle(b) // so that the CPU time includes later work, such as the merges of Strandline's key index
			}
			return err
		},
		units: []string{unitSeconds, unitCPUEach},
	}
	c.compare(b, pass)

	pass.name = "compaction, later pass"
	pass.warmUpMax = 40 * time.Second
	pass.writesLittle = true
	pass.before = func(t *turn) {
		changed := random.Perm(keys)[:keys/10]
		logs[t.side].write(b, changed, keyedBatches(changed))
	}
	c.compare(b, pass)
}

func keyedBatches(keys []int) (batches [][]byte) {
	value := make([]byte, 100)
	values := rand.NewChaCha8([32]byte{})
	now := time.Now().UnixMilli()
	for from := 0; from < len(keys); from += keyedBatchRecords {
		builder := recordbatch.NewBuilder(recordbatch.Options{})
		for _, key := range keys[from:min(from+keyedBatchRecords, len(keys))] {
			_, _ = values.Read(value)
			builder.Add(now, fmt.Appendf(nil, "key-%012d", key), value)
		}
		batches = append(batches, builder.Build())
	}
	return batches
}

// keyedLog is one side's compacted partition. It is compacted only while compact runs.
type keyedLog struct {
	*side
	batches int
	// lastBatch has the number of each key's last batch.
	lastBatch map[int]int
}

func newKeyedLog(b *testing.B, s *side) *keyedLog {
	s.ensureTopic(b, compactedTopic, 1, map[string]any{
		"cleanup.policy":            "compact",
		"segment.bytes":             max(mib, scaled(32*mib)),
		"min.cleanable.dirty.ratio": 1,
	})
	return &keyedLog{side: s, lastBatch: map[int]int{}}
}

// write appends the batches of the keys, and seals their last segment.
func (k *keyedLog) write(b *testing.B, keys []int, batches [][]byte) {
	k.setConfig(b, compactedTopic, "min.cleanable.dirty.ratio", 1)
	conn, err := dialRaw(k.nodes[0].addr, time.Minute)
	require.NoError(b, err)
	defer conn.Close()
	produce := func(batch []byte) {
		resp, err := conn.call(kit.Produce(8, compactedTopic, 0, batch))
		require.NoError(b, err)
		require.Zero(b, resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
	}
	for _, batch := range batches {
		produce(batch)
	}
	for i, key := range keys {
		k.lastBatch[key] = k.batches + i/keyedBatchRecords
	}
	k.batches += len(batches)

	segments := len(k.segments(b, compactedTopic))
	k.setConfig(b, compactedTopic, "segment.ms", 1)
	kit.Eventually(b, kit.ClusterTimeout, k.name+" seals the segment", func() bool {
		produce(keyedBatches([]int{-1})[0])
		return len(k.segments(b, compactedTopic)) > segments
	})
	k.setConfig(b, compactedTopic, "segment.ms", time.Hour.Milliseconds())
}

// compactedBytesMax is a size that the log reaches only when nearly all dead records are gone.
func (k *keyedLog) compactedBytesMax() int64 {
	const sealingBytesMax = 4 << 10
	live := map[int]bool{}
	for _, batch := range k.lastBatch {
		live[batch] = true
	}
	return int64(len(k.lastBatch)*keyedRecordBytesMax + len(live)*recordbatch.HeaderBytes + sealingBytesMax)
}

// compact allows a pass, and waits until its last segment is in place.
func (k *keyedLog) compact(b *testing.B, t *turn) error {
	wanted := k.compactedBytesMax()
	began := time.Now()
	k.setConfig(b, compactedTopic, "min.cleanable.dirty.ratio", 0.01)
	for !k.isCompactedTo(b, wanted) {
		if time.Since(began) > kit.ClusterTimeout {
			return fmt.Errorf("the log does not shrink to %d bytes", wanted)
		}
		kit.Pause(10 * time.Millisecond)
	}
	t.setDuration(time.Since(began))
	return nil
}

// isCompactedTo reports whether the log has at most that size. Both sides keep a new segment as .swap while they remove
// what it replaces, and the size then means nothing.
func (k *keyedLog) isCompactedTo(b *testing.B, wanted int64) bool {
	var sum int64
	for name, bytes := range kit.Files(b, k.folderOf(compactedTopic), "") {
		switch filepath.Ext(name) {
		case ".swap":
			return false
		case ".log":
			sum += bytes
		}
	}
	return sum <= wanted
}

func (s *side) setConfig(b *testing.B, topic, key string, value any) {
	admin := s.admin(b)
	defer admin.Close()
	change := kadm.AlterConfig{Name: key, Value: new(fmt.Sprint(value))}
	results, err := admin.AlterTopicConfigs(b.Context(), []kadm.AlterConfig{change}, topic)
	require.NoError(b, err)
	require.NoError(b, results[0].Err)
}
