package mirror

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/integration/kit/mirrorcheck"
)

// The mirror is down with a transaction partly copied. The source aborts it and removes its record, but keeps the
// marker.
func TestATransactionThatIsCompactedWhileTheMirrorIsDown(t *testing.T) {
	t.Parallel()
	source := start(t, 1, "log.cleaner.backoff.ms=100", "log.initial.task.delay.ms=100")
	here := start(t, 1, "log.level=debug")
	source.CreateTopic("changelog", 1, 1, "cleanup.policy=compact", "segment.bytes=1048576",
		"min.cleanable.dirty.ratio=0.01")
	app := source.Client(kgo.TransactionalID("app"), kgo.TransactionTimeout(10*kit.ClusterTimeout),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	begin := func(key, value string) {
		require.NoError(t, app.BeginTransaction())
		require.NoError(t,
			app.ProduceSync(t.Context(), &kgo.Record{Topic: "changelog", Key: []byte(key), Value: []byte(value)}).FirstErr())
	}
	begin("aborted", "never")
	here.create(source, "")
	here.awaitCopy(source, "changelog")
	kit.Eventually(t, kit.ClusterTimeout, "the source's leader is stored", func() bool {
		return strings.Contains(here.Node(1).Log(), "the source's leaders are stored")
	})
	require.Zero(t, here.Node(1).Stop())

	require.NoError(t, app.EndTransaction(t.Context(), kgo.TryAbort))
	for i := range 8 {
		begin("count", fmt.Sprint(i, strings.Repeat(".", 200_000)))
		require.NoError(t, app.EndTransaction(t.Context(), kgo.TryCommit))
	}
	conn, fetch := kit.Dial(t, source.Node(1).Addr), kit.Fetch(12, "changelog", 0, 0, 1)
	kit.Eventually(t, kit.ClusterTimeout, "the source has removed the aborted record", func() bool {
		conn.Send(fetch)
		resp, err := conn.Receive(fetch)
		require.NoError(t, err)
		var first kmsg.RecordBatch
		return first.ReadFrom(resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches) == nil &&
			first.FirstOffset > 0
	})

	here.Start(1)
	kit.AwaitMirrored(t, source.Client(), here.Client(), "changelog", mirrorcheck.Options{Compacted: true})
	committed := here.Read("changelog", 0, 1, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	require.False(t, slices.Contains(committed, "never"), "the aborted record stays aborted")
}
