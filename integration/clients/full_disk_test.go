package clients

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

// TestEveryClientWaitsForAFullDisk runs all clients side by side, with their
// default retries. None gives up while the disk is full. Deleting a topic makes
// room, and then each record is stored once.
func TestEveryClientWaitsForAFullDisk(t *testing.T) {
	const reserve = 16 << 20
	logs := filepath.Join(kit.NewDisk(t, 64<<20).Path, "logs")
	s := kit.Start(t, map[string]string{
		"log.dirs":                     logs,
		"disk.reserved.bytes":          fmt.Sprint(reserve),
		"metrics.partition.series.max": "1",
	})
	raw := kit.Dial(t, s.Addr)
	createTopic(t, raw, "filler")
	createTopic(t, raw, "waits")
	java := kit.JavaClient(t, "testdata/SendLine.java", s.Addr, "waits")
	drivers := map[string]driver{}
	for _, c := range table {
		drivers[c.name] = c.start(t, s.Addr)
	}
	fill := func(timeoutMillis int32) error {
		b := recordbatch.NewBuilder(recordbatch.Options{})
		b.Add(time.Now().UnixMilli(), nil, make([]byte, 500_000))
		req := kit.Produce(9, "filler", 0, b.Build())
		req.TimeoutMillis = timeoutMillis
		return kerr.ErrorForCode(raw.Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
	}
	var err error
	for err == nil {
		err = fill(50)
	}
	require.ErrorIs(t, err, kerr.NotEnoughReplicas)
	code, body := s.Get("/readyz")
	require.Equal(t, 503, code)
	require.Contains(t, body, logs+" is full")
	require.EqualValues(t, 1, s.Metric("strandline_disk_full"))
	require.EqualValues(t, reserve, s.Metric("strandline_disk_reserved_bytes"))
	require.InDelta(t, 64<<20, s.Metric("strandline_disk_size_bytes", `dir="`+logs+`"`), 16<<20)
	require.EqualValues(t, 1, s.Metric("strandline_topics_omitted"))

	awaitHeld := func(n int) {
		kit.Eventually(t, time.Minute, "the batches have arrived", func() bool {
			return s.Metric("strandline_refused_writes_total", `cause="disk_`) > float64(n)
		})
	}
	java.Say("Java")
	awaitHeld(1)
	want, done := []string{"Java"}, make(chan error, len(drivers))
	for name, d := range drivers {
		want = append(want, name)
		go func() {
			err := d.produce("waits", "none", false,
				[]record{{Partition: 1, Timestamp: time.Now().UnixMilli(), Key: []byte("k"), Value: []byte(name)}})
			if err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
			done <- err
		}()
	}
	awaitHeld(len(want))
	require.ErrorIs(t, fill(1500), kerr.NotEnoughReplicas) // outlasts sarama's own retries
	select {
	case err := <-done:
		t.Fatalf("a client did not wait: %v", err)
	default:
	}

	require.NoError(t, drivers["franz-go"].remove("filler"))
	for range drivers {
		require.NoError(t, <-done)
	}
	require.Equal(t, "stored", java.Hear(time.Minute))
	records, batches := stored(t, raw, "waits", 0)
	var got []string
	bytes := 0
	for i, r := range records {
		got, bytes = append(got, string(r.Value)), bytes+len(batches[i])
	}
	require.ElementsMatch(t, want, got)
	for _, name := range []string{"in_bytes_total", "out_bytes_total", "stored_bytes"} {
		require.EqualValues(t, bytes, s.Metric("strandline_topic_"+name, `topic="waits"`), name)
	}
	code, _ = s.Get("/readyz")
	require.Equal(t, 200, code)
}
