package cost

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/integration/kit/distant"
)

// attached flushes the rig's broker, and prepares `server --dev --attach` on its store.
func (r *rig) attached() *rig {
	_, stderr, code := r.srv.CLI("", "tier", "flush", "--timeout", waitTimeout.String())
	require.Zero(r.t, code, stderr)
	set := r.store.Properties()
	url := set["remote.store.url"]
	delete(set, "remote.store.url")
	set["schema.registry.listeners"] = "http://127.0.0.1:0"
	srv := kit.New(r.t, r.t.TempDir(), set)
	srv.Flags = []string{"--dev", "--data-dir", srv.Dir, "--attach", url}
	return &rig{t: r.t, store: r.store, srv: srv, ends: r.ends}
}

// attachedFirstRecord times `server --dev --attach` from its start to its first record.
func attachedFirstRecord(b *testing.B) {
	const partitions = 1000
	source := newRig(b)
	source.create(coldTopic, partitions, nil)
	producer, err := kgo.NewClient(kgo.SeedBrokers(source.srv.Addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(b, err)
	defer producer.Close()
	var records []*kgo.Record
	for p := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: coldTopic, Partition: p, Value: make([]byte, 1000)})
	}
	require.NoError(b, producer.ProduceSync(b.Context(), records...).FirstErr())
	view := source.attached()
	source.srv.Kill() // its requests would be counted

	view.store.Reset(distant.Cloud)
	start := time.Now()
	view.srv.Spawn()
	require.NoError(b, view.srv.AwaitReady(waitTimeout))
	b.ReportMetric(time.Since(start).Seconds(), "ready-s")
	for f := view.fetcher(); f.fetch(map[int32]int64{partitions - 1: 0}) == 0; {
		require.Less(b, time.Since(start), waitTimeout, "no records arrive")
	}
	b.ReportMetric(time.Since(start).Seconds(), "first-record-s")
	b.ReportMetric(kit.ProcessOf(b, view.srv.Pid()).CPU.Seconds(), "CPU-s")
	b.ReportMetric(float64(view.store.Counts().Gets), "GETs")
}

// attachedReader reads one partition with an empty cache, on the source and on an attached broker. It reports medians.
func attachedReader(b *testing.B, size int) {
	const rounds = 3
	source := newRig(b)
	source.archive(1, size, largeSegment)
	view := source.attached()
	view.srv.MustStart()
	read := func(r *rig) float64 {
		r.restart()
		defer r.warmMemory()()
		var got reading
		used := r.measure(distant.Cloud, func() { got = r.read(0) })
		return rate(got.bytes, used.took)
	}
	var onSource, onView []float64
	for range rounds {
		onSource = append(onSource, read(source))
		onView = append(onView, read(view))
	}
	slices.Sort(onSource)
	slices.Sort(onView)
	b.ReportMetric(onView[rounds/2], "MB/s")
	b.ReportMetric(onSource[rounds/2], "source-MB/s")
	b.ReportMetric(onView[rounds/2]/onSource[rounds/2], "ratio")
}
