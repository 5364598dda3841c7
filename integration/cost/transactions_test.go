package cost

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

const (
	txnRecords, txnPartitions = 100, 10
	txnProducersMax           = 20
)

// BenchmarkTransactions measures the cluster of BenchmarkReplicated. Each of 1 or 20
// franz-go producers commits 100 records of 100 B over 10 partitions, again and again.
// The commit time includes sending the records, as in Java's commitTransaction. The
// EndTxn time is its last request alone.
//
//	go test -run '^$' -bench Transactions -benchtime 1x ./integration/cost
func BenchmarkTransactions(b *testing.B) {
	t := startTrio(b)
	t.topic("out", txnPartitions)
	producers := make([]*kgo.Client, txnProducersMax)
	for i := range producers {
		producers[i] = t.client(kgo.TransactionalID(fmt.Sprint("producer-", i)), kgo.DefaultProduceTopic("out"),
			kgo.ManualFlushing(),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer producers[i].Close()
	}
	// The first transactions create the coordinators and open the connections.
	t.transact(producers, 0)
	clear(t.figures)
	kit.Run("sync")
	for range roundsOf(replicatedRounds) {
		t.transact(producers[:1], loadTime)
		t.transact(producers, loadTime)
	}
	t.figures.report(b)
}

// transact has each producer commit transactions for a time, and at least one.
func (t *trio) transact(producers []*kgo.Client, lasting time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), lasting+kit.ClusterTimeout)
	defer cancel()
	n := len(producers)
	commits, ends, errs := make([][]float64, n), make([][]float64, n), make([]error, n)
	var running sync.WaitGroup
	start, cpu := time.Now(), t.cpu()
	for i, producer := range producers {
		running.Go(func() {
			for errs[i] == nil && (commits[i] == nil || time.Since(start) < lasting) {
				commit, end, err := transaction(ctx, producer)
				commits[i], ends[i], errs[i] = append(commits[i], commit.Seconds()*1000),
					append(ends[i], end.Seconds()*1000), err
			}
		})
	}
	running.Wait()
	took, cpu := time.Since(start), t.cpu()-cpu
	require.NoError(t, errors.Join(errs...))
	all := slices.Sorted(slices.Values(slices.Concat(commits...)))
	note := func(unit string, v float64) { t.figures.note(fmt.Sprintf("%dprod-%s", n, unit), v) }
	note("txn/s", float64(len(all))/took.Seconds())
	note("commit-p99-ms", all[len(all)*99/100])
	note("EndTxn-p99-ms", slices.Sorted(slices.Values(slices.Concat(ends...)))[len(all)*99/100])
	note("CPU-ms/txn", cpu.Seconds()*1000/float64(len(all)))
}

// transaction commits one transaction.
func transaction(ctx context.Context, producer *kgo.Client) (commit, end time.Duration, err error) {
	if err := producer.BeginTransaction(); err != nil {
		return 0, 0, err
	}
	var produced kgo.FirstErrPromise
	value := make([]byte, 100)
	for i := range int32(txnRecords) {
		producer.Produce(ctx, &kgo.Record{Partition: i % txnPartitions, Value: value}, produced.Promise())
	}
	began := time.Now()
	if err := producer.Flush(ctx); err != nil {
		return 0, 0, err
	}
	if err := produced.Err(); err != nil {
		return 0, 0, err
	}
	flushed := time.Now()
	err = producer.EndTransaction(ctx, kgo.TryCommit)
	return time.Since(began), time.Since(flushed), err
}
