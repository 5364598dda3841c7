package console_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

func TestASearchSaysWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "scope")
	c.CreateTopic(topic, 1, 3, "retention.ms=-1")
	began := time.Date(2026, 1, 31, 8, 0, 0, 0, time.UTC)
	var records []*kgo.Record
	for i := range 200 {
		records = append(records, &kgo.Record{
			Timestamp: began.Add(time.Duration(i) * time.Second),
			Key:       fmt.Appendf(nil, "order-%03d", i),
			Value:     []byte([]string{"paid", "open"}[i%2]),
		})
	}
	writeRecords(t, c, topic, records...)
	b, list := browse(t, c.Node(1)), "/console/records?topic="+topic
	b.Open(list + "&q=paid")
	b.Reloading("#scan", "Page full", "50 found")
	b.Follow("[rel=next]", "Older")
	b.See("#scan", "Done", "50 found")
	require.Zero(t, b.Count("[rel=next]"))
	b.Follow("[rel=prev]", "Newer")
	b.See("#scan", "Done", "50 found")
	require.Equal(t, "order-198 order-100 50", keysShown(b))
	require.Zero(t, b.Count("[rel=prev]"))

	b.Open(list + "&from=time&time=2026-01-31T08:02&q=order-007+")
	b.See("#none", "No record from that time on matches.")
	b.See("#earlier", "leaves out 120 older offsets")
	b.Shoot("records-left-out")
	b.Follow("#padded a")
	b.Follow("#earlier a")
	b.See("#scan", "Done", "1 found in 200 of 200")
	require.Zero(t, b.Count("#padded, #earlier"))
}

func TestASearchAndTheTierPageThroughAnOutage(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "tier")
	s := kit.Start(t, map[string]string{"remote.store.url": "file://" + store})
	command := func(input string, args ...string) {
		_, stderr, code := s.CLI(input, args...)
		require.Zero(t, code, stderr)
	}
	command("", "topic", "create", "orders", "--config", "local.retention.ms=1")
	command("a\nneedle\nc\n", "produce", "orders")
	command("", "tier", "flush")
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.Addr))
	require.NoError(t, err)
	defer cl.Close()
	kit.Eventually(t, waitTimeout, "the first records are only in the store", func() bool {
		local, _ := kadm.NewClient(cl).ListLocalLogStartOffsets(t.Context(), "orders")
		return local["orders"][0].Offset == 3
	})
	command("d\ne\n", "produce", "orders")
	require.NoError(t, os.Rename(store, store+"-away"))

	b := browse(t, s)
	b.Open("/console/records?topic=orders&q=needle")
	b.See("#scan", "Incomplete", "0 found in", "of 5 offsets")
	b.See("#none", "The search is incomplete")
	b.Shoot("records-outage")
	b.Open("/console/tier")
	b.See("#tier-topics .trouble")

	require.NoError(t, os.Rename(store+"-away", store))
	b.Await(`document.dispatchEvent(new Event('visibilitychange')) && ` + shows("#tier-topics", []string{"orders"}) +
		` && !document.querySelector('.trouble')`)
}
