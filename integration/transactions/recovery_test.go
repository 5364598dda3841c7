package transactions

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"strandline/broker/txncoord"
	"strandline/integration/kit"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/config"
	"strandline/server/serve"
)

// quartet writes numbered transactions, with one record in each of four partitions.
// It aborts every third.
type quartet struct {
	t    *testing.T
	next int

	mu    sync.Mutex
	acked []string
}

func newQuartet(t *testing.T, addr string) *quartet {
	newRawTxn(t, kit.Dial(t, addr), "quartet").createTopic("quartet", 4)
	return &quartet{t: t}
}

// write runs transactions as a new instance, in protocol 1 or 2, until one fails.
func (q *quartet) write(ctx context.Context, protocol, count int, addrs ...string) error {
	opts := []kgo.Opt{
		kgo.TransactionalID("quartet"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
	}
	if protocol == 1 {
		opts = append(opts, kgo.MaxVersions(kversion.V2_6_0()))
	}
	client := bed{q.t, addrs}.client(opts...)
	closeOnce := sync.OnceFunc(client.Close)
	defer closeOnce()
	defer context.AfterFunc(ctx, closeOnce)()
	for range count {
		q.next++
		commit := q.next%3 != 0
		value := fmt.Sprint(q.next, " commit=", commit)
		var records []*kgo.Record
		for p := range int32(4) {
			records = append(records, &kgo.Record{Topic: "quartet", Partition: p, Value: []byte(value)})
		}
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		if err := client.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil {
			return err
		}
		if commit {
			q.mu.Lock()
			q.acked = append(q.acked, value)
			q.mu.Unlock()
		}
	}
	return nil
}

func (q *quartet) acknowledged() []string {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.acked
}

// killWhen writes until the condition holds, and then kills and restarts the broker.
func (q *quartet) killWhen(s *kit.Server, protocol, count int, due func() bool) {
	ctx, cancel := context.WithCancel(q.t.Context())
	defer cancel()
	workers, addr := kit.NewWorkers(q.t), s.Addr
	workers.Go(func() { _ = q.write(ctx, protocol, count, addr) })
	kit.Eventually(q.t, kit.ClusterTimeout, "the kill is due", due)
	s.Kill()
	cancel()
	workers.Wait()
	s.Env("STRANDLINE_STEP=")
	s.MustStart()
}

// audit requires that no transaction hangs, and that all partitions show the same commits.
func (q *quartet) audit(acked []string, addrs ...string) {
	b := bed{q.t, addrs}
	var first []string
	for p := range int32(4) {
		b.settledEnd("quartet", p)
		values := b.values("quartet", p, kgo.ReadCommitted())
		if p == 0 {
			first = values
		}
		require.Equal(q.t, first, values, "partition %d", p)
	}
	require.Subset(q.t, first, acked)
	require.NotContains(q.t, strings.Join(first, "\n"), "commit=false")
}

func TestADecisionCompletesAfterAKillAtEachStep(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"transaction.state.log.num.partitions": "1"})
	q := newQuartet(t, s.Addr)
	var decided []string
	for i, step := range []string{txncoord.StepPrepared, txncoord.StepMarkersWritten, txncoord.StepCompleted} {
		for j, want := range []string{"CompleteCommit", "CompleteCommit", "CompleteAbort"} {
			reached := filepath.Join(t.TempDir(), "step")
			s.Env("STRANDLINE_STEP="+step+":1", "STRANDLINE_STEP_FILE="+reached)
			s.Restart(true)
			q.killWhen(s, 1+(i+j)%2, 1, func() bool { _, err := os.Stat(reached); return err == nil })
			require.Equal(t, want, newRawTxn(t, kit.Dial(t, s.Addr), "quartet").describe().State, step)
			if want == "CompleteCommit" {
				decided = append(decided, fmt.Sprint(q.next, " commit=true"))
			}
			q.audit(decided, s.Addr)
		}
	}
}

// TX-05: a transaction stayed in PrepareCommit after a crash, and its id could never
// be initialised again.
func TestRandomKillsLeaveNoPreparedTransaction(t *testing.T) {
	t.Parallel()
	kills := 6
	if kit.Long() {
		kills = 50
	}
	s := kit.Start(t, map[string]string{"transaction.state.log.num.partitions": "2"})
	q := newQuartet(t, s.Addr)
	for i := range kills {
		target := len(q.acknowledged()) + 1 + rand.IntN(10)
		q.killWhen(s, 1+i%2, 1<<30, func() bool { return len(q.acknowledged()) >= target })
		bed{t, []string{s.Addr}}.await("no transaction is prepared", func(ctx context.Context, client *kgo.Client) bool {
			list, err := kadm.NewClient(client).ListTransactions(ctx, nil, []string{
				"Empty", "Ongoing", "CompleteCommit", "CompleteAbort",
			})
			return err == nil && len(list) == 1
		})
	}
	require.Zero(t, newRawTxn(t, kit.Dial(t, s.Addr), "quartet").init(60000))
	q.audit(q.acknowledged(), s.Addr)
}

// TestTransactionsOfALoneBrokerSurvivePowerLosses copies the disk between its writes,
// as a power loss would leave it. The topic has default settings.
func TestTransactionsOfALoneBrokerSurvivePowerLosses(t *testing.T) {
	t.Parallel()
	start := func(fs disk.FS) (addr string, stop func()) {
		b, _, err := config.ParseBroker(map[string]string{
			"log.dirs":                             "/d/logs",
			"metadata.log.dir":                     "/d/metadata",
			"remote.cache.dir":                     "/d/cache",
			"remote.store.url":                     "file:///d/tier",
			"listeners":                            "PLAINTEXT://127.0.0.1:0",
			"admin.listeners":                      "http://127.0.0.1:0",
			"transaction.state.log.num.partitions": "1",
		})
		require.NoError(t, err)
		node, err := serve.Start(t.Context(), serve.Config{Broker: b, FS: fs})
		require.NoError(t, err)
		return strings.TrimPrefix(node.Listeners()[0], "PLAINTEXT://"), func() {
			require.NoError(t, node.Close(t.Context()))
		}
	}
	every := int64(11)
	if kit.Long() {
		every = 1
	}
	crash := disktest.NewCrash(uint64(time.Now().UnixNano()))
	fs := disktest.NewFault(crash, nil)
	addr, stop := start(fs)
	q := newQuartet(t, addr)
	var ops atomic.Int64
	losses := map[*disktest.Crash][]string{}
	fs.SetInjector(func(op disktest.Op) error {
		if op.Kind.Mutates() && ops.Add(1)%every == 0 {
			q.mu.Lock()
			defer q.mu.Unlock()
			losses[crash.Clone(nil)] = q.acked
		}
		return nil
	})
	require.NoError(t, q.write(t.Context(), 1, 4, addr))
	require.NoError(t, q.write(t.Context(), 2, 4, addr))
	fs.SetInjector(nil)
	stop()
	t.Logf("%d power losses", len(losses))
	require.Greater(t, len(losses), 5)
	for lost, acked := range losses {
		addr, stop := start(lost)
		require.Zero(t, newRawTxn(t, kit.Dial(t, addr), "quartet").init(60000))
		q.audit(acked, addr)
		stop()
	}
}

func TestATransactionOutlivesItsTopics(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"transaction.state.log.num.partitions": "1"})
	client := bed{t, []string{s.Addr}}.client(kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	r := newRawTxn(t, kit.Dial(t, s.Addr), "x")
	require.NoError(t, client.BeginTransaction())
	var records []*kgo.Record
	for _, topic := range []string{"kept", "deleted", "smaller", "again"} {
		r.createTopic(topic, 2)
		records = append(records, &kgo.Record{Topic: topic, Partition: 1, Value: []byte("v")})
	}
	require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
	_, err := kadm.NewClient(client).DeleteTopics(t.Context(), "deleted", "smaller", "again")
	require.NoError(t, err)
	r.createTopic("smaller", 1)
	r.createTopic("again", 2)
	require.NoError(t, client.EndTransaction(t.Context(), kgo.TryCommit))
	require.Equal(t, "CompleteCommit", r.describe().State)
	require.Equal(t, []string{"v"}, bed{t, []string{s.Addr}}.values("kept", 1, kgo.ReadCommitted()))
	kit.Eventually(t, kit.ClusterTimeout, "the commit is counted", func() bool {
		return s.Metric("strandline_transactions_completed_total", `result="commit"`) == 1
	})
}

func TestAnotherBrokerCompletesTheDecisionOfADeadCoordinator(t *testing.T) {
	t.Parallel()
	c := kit.NewCluster(t, 3, map[string]string{"transaction.state.log.num.partitions": "1"})
	reached := filepath.Join(t.TempDir(), "step")
	for _, s := range c.Nodes {
		s.Env("STRANDLINE_STEP="+txncoord.StepPrepared+":7", "STRANDLINE_STEP_FILE="+reached)
	}
	c.Start(1, 2, 3)
	c.CreateTopic("quartet", 4, 3)
	q := &quartet{t: t}
	require.NoError(t, q.write(t.Context(), 1, 3, c.Addrs()...))
	require.NoError(t, q.write(t.Context(), 2, 4, c.Addrs()...))
	c.AwaitInSync("quartet", "__transaction_state")
	stable, end := bed{t, c.Addrs()}.ends("quartet", 0)
	require.Less(t, stable, end, "the last commit has no marker yet")
	c.Node(c.Leader("__transaction_state", 0)).Kill()
	q.audit(q.acknowledged(), c.Addrs()...)
}
