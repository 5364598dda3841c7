package clients

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

// TestEveryClientReadsEmptiedObjects: each object of this topic ends with an emptied
// batch, and the last ones hold nothing else. Every client gets the records that are
// left. Those that understand an emptied batch also reach the log end offset.
func TestEveryClientReadsEmptiedObjects(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{
		"remote.store.url":                    "file://" + filepath.Join(t.TempDir(), "tier"),
		"remote.log.manager.task.interval.ms": "100",
		"remote.manifest.interval.ms":         "200",
		"remote.object.delete.delay.ms":       "300",
		"log.cleaner.backoff.ms":              "100",
		"group.initial.rebalance.delay.ms":    "0",
		"offsets.topic.num.partitions":        "3",
	})
	const topic = "table"
	_, errOut, code := s.CLI("", "topic", "create", topic, "--partitions", "1", "--config", "cleanup.policy=compact",
		"--config", "remote.storage.enable=true",
		"--config", "internal.segment.bytes=700", "--config", "max.compaction.lag.ms=2000",
		"--config", "delete.retention.ms=200")
	require.Zero(t, code, errOut)
	raw := kit.Dial(t, s.Addr)
	var end int64
	put := func(value []byte, keys ...string) {
		b := recordbatch.NewBuilder(recordbatch.Options{})
		for _, k := range keys {
			b.Add(1_700_000_000_000+end, []byte(k), value, recordbatch.Header{
				Key:   "n",
				Value: []byte(strconv.FormatInt(end, 10)),
			})
			end++
		}
		kit.Eventually(t, time.Minute, "the batch is written", func() bool {
			return raw.Call(kit.Produce(9, topic, 0, b.Build())).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode ==
				0
		})
	}
	value := []byte(strings.Repeat("v", 55))
	for i := range 4 {
		put(value, fmt.Sprint("a", i), fmt.Sprint("b", i), fmt.Sprint("c", i), "deleted", fmt.Sprint("d", i))
		put(value, "deleted")
	}
	for range 10 {
		put(nil, "deleted")
	}
	var left []record
	kit.Eventually(t, time.Minute, "the deleted key and its tombstones are gone", func() bool {
		left = leftOf(t, raw, topic)
		return len(left) == 16
	})
	for _, c := range table {
		if c.consumes || c.name == "kafkajs" {
			t.Run(c.name, func(t *testing.T) { readsFromEverywhere(t, c, c.start(t, s.Addr), topic, left) })
		}
	}

	t.Run("strandline consume reaches the end", func(t *testing.T) {
		for args, want := range map[string]int{
			"--exit-at-end": len(left),
			"--exit-at-end --isolation-level read_committed": len(left),
			"--exit-at-end --group cli":                      len(left),
			"--last 3":                                       3,
		} {
			out, errOut, code := s.CLI("", append([]string{"consume", topic}, strings.Fields(args)...)...)
			require.Zero(t, code, errOut)
			require.Equal(t, want, strings.Count(out, "\n"), args)
		}
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Version, req.Group = 7, "cli"
		require.Equal(t, end, raw.Call(req).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset)
	})
	t.Run("kcat reaches the end", func(t *testing.T) {
		out, err := newKcat(t, s.Addr).(kcat).run("", "-C", "-q", "-e", "-t", topic, "-o", "beginning", "-f", `%o\n`)
		require.NoError(t, err)
		require.Len(t, strings.Fields(out), len(left))
	})
	t.Run("Java reaches the end", func(t *testing.T) {
		// On a busy machine, the tool can time out before it has joined. The next run goes on from its commit.
		printed := 0
		kit.Eventually(t, time.Minute, "Java prints the records", func() bool {
			out, errOut, _ := kit.KafkaTool(t, "", "org.apache.kafka.tools.consumer.ConsoleConsumer",
				"--bootstrap-server", s.Addr, "--topic", topic,
				"--group", "java", "--from-beginning", "--timeout-ms", "8000", "--formatter-property", "print.offset=true")
			t.Log(out, errOut)
			printed += strings.Count(out, "Offset:")
			return printed >= len(left)
		})
		require.Equal(t, len(left), printed)
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Version, req.Group = 7, "java"
		committed := raw.Call(req).(*kmsg.OffsetFetchResponse)
		require.NoError(t, kerr.ErrorForCode(committed.ErrorCode))
		require.Equal(t, end, committed.Topics[0].Partitions[0].Offset)
	})
	// A client that does not pass the emptied batch reads it again and again. One that does
	// waits at the end, and gets the next record.
	t.Run("others reach the end", func(t *testing.T) {
		reads := func() float64 { return s.Metric("strandline_remote_reads_total") }
		names, before, last := []string{"franz-go", "sarama", "kafka-python", "confluent-kafka"}, reads(), end
		var waiting errgroup.Group
		for _, c := range table {
			if !slices.Contains(names, c.name) {
				continue
			}
			d, seen := c.start(t, s.Addr), reads()
			waiting.Go(func() error {
				got, err := d.consume(topic, 0, left[len(left)-1].Offset+1, 1, shortWait)
				if err != nil || got[0].Offset != last {
					return fmt.Errorf("%s got %v: %w", c.name, got, err)
				}
				return nil
			})
			kit.Eventually(t, time.Minute, c.name+" fetches the emptied batch", func() bool { return reads() > seen })
		}
		put(value, "next")
		require.NoError(t, waiting.Wait())
		require.LessOrEqual(t, reads()-before, float64(3*len(names)))
	})
}
