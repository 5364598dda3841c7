package transactions

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// Guards against TX-01, TX-03 and TX-09: fetches and ListOffsets pass an open
// transaction, or a reader never gets past the last marker.
func TestReadersStopAtAnOpenTransaction(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 1)
	for writer, commit := range []bool{true, false} {
		start := l.awaitStable()
		stamp := time.Now().UnixMilli() + 1
		kit.Eventually(t, time.Minute, "the clock moves", func() bool { return time.Now().UnixMilli() >= stamp })
		offsets := []int64{l.put(writer, "a", 1), l.put(writer, "b", 1), l.put(writer, "c", 1)}
		l.Node(1).Restart(commit)
		require.Equal(t, []int64{start + 3, start, start, -1}, []int64{
			l.offset(-1, 0), l.offset(-1, 1), l.offset(stamp, 0), l.offset(stamp, 1),
		})

		c, req := kit.Dial(t, l.Node(1).Addr), kit.Fetch(12, ledgerTopic, 0, start, 1<<20)
		req.IsolationLevel, req.SessionEpoch, req.MaxWaitMillis = 1, 0, 0
		first := c.Call(req).(*kmsg.FetchResponse)
		p := first.Topics[0].Partitions[0]
		require.Empty(t, p.RecordBatches)
		require.Equal(t, []int64{start, start + 3}, []int64{p.LastStableOffset, p.HighWatermark})

		// Only the marker can end this wait of the session.
		req.SessionID, req.SessionEpoch, req.Topics, req.MaxWaitMillis = first.SessionID, 1, nil, 3_600_000
		c.Send(req)
		l.end(writer, commit)
		resp, err := c.Receive(req)
		require.NoError(t, err)
		p = resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		require.Equal(t, start+4, p.LastStableOffset)
		require.Equal(t, commit, len(p.AbortedTransactions) == 0)
		require.Equal(t, commit, slices.Contains(l.readAll(l.Node(1), start+4, 1), offsets[0]))
		l.audit(l.Node(1), start+4, false)
	}
}

// awaitRemote waits until the leader has nothing local at or below an offset.
func (l *ledger) awaitRemote(offset int64) {
	kit.Eventually(l.t, time.Minute, "local segments are removed", func() bool { return l.offset(-4, 0) > offset })
}

// Guards against TI-07 and TI-09: aborted records return from the tier, or each fetch
// searches all later objects for them.
func TestAbortedRecordsOnBothTiers(t *testing.T) {
	t.Parallel()
	t.Run("directory", func(t *testing.T) {
		t.Parallel()
		abortedRecordsOnBothTiers(t, map[string]string{"remote.store.url": "file://" + t.TempDir()})
	})
	t.Run("MinIO", func(t *testing.T) {
		t.Parallel()
		abortedRecordsOnBothTiers(t, kit.StartMinIO(t, "tier").Properties("ledger"))
	})
}

func abortedRecordsOnBothTiers(t *testing.T, store map[string]string) {
	l := newLedgerOn(t, store, 1, "remote.storage.enable=true", "local.retention.bytes=1")
	s := l.Node(1)
	for range 4 {
		l.put(2, "long", 1500)
	}
	require.EqualValues(t, -1, l.offset(-5, 0), "an open transaction holds back uploads")
	l.end(2, false)
	end := l.mix(200, 50)
	l.audit(s, end, false) // while segments move
	l.awaitRemote(end - 30)
	s.Kill()
	require.NoError(t, os.RemoveAll(filepath.Join(s.Dir, "cache")))
	s.MustStart()

	gets := func() float64 { return s.Metric("strandline_remote_requests_total", `verb="get"`) }
	before := gets()
	got, _ := l.fetch(kit.Dial(t, s.Addr), 1, 1)
	require.Empty(t, got)
	require.InDelta(t, 8, gets()-before, 7, "there are over 40 objects")
	l.audit(s, end, false)
}

// Guards against TI-09 at the size of its report. No transaction aborts, so a search for
// the next abort would visit every object.
func TestReadCommittedIgnoresLaterObjects(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 1, "remote.storage.enable=true", "local.retention.bytes=1")
	var segments []int64 // each record fills one
	for i := range 310 {
		segments = append(segments, l.put(0, "k", 1500))
		if i%5 == 4 {
			l.end(0, true)
		}
	}
	l.awaitRemote(segments[300])
	s := l.Node(1)
	s.Stop()
	require.NoError(t, os.RemoveAll(filepath.Join(s.Dir, "cache")))
	s.MustStart()
	gets := func() float64 { return s.Metric("strandline_remote_requests_total", `verb="get"`) }
	c, before := kit.Dial(t, s.Addr), gets()
	for _, offset := range segments[:10] {
		got, _ := l.fetch(c, offset, 1)
		require.Contains(t, got, offset)
	}
	used := gets() - before
	t.Logf("%v GETs for the first 10 of 300 objects", used)
	require.InDelta(t, 30, used, 20)
}

// Guards against TX-09: a loop that reads until its position is the end offset never
// finishes if the last offset is a marker.
func TestClientsReadPastTheLastMarker(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 1, map[string]string{"transaction.state.log.num.partitions": "1"})
	for topic, end := range map[string]kgo.TransactionEndTry{"committed": kgo.TryCommit, "aborted": kgo.TryAbort} {
		c.CreateTopic(topic, 1, 1)
		kit.Transact(t, c.Client(kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic)), end, "a", "b", "c")
		admin := kadm.NewClient(c.Client())
		kit.Eventually(t, time.Minute, "the marker is written", func() bool {
			ends, err := admin.ListCommittedOffsets(t.Context(), topic)
			return err == nil && ends[topic][0].Offset == 4
		})
	}
	reads := func(t *testing.T, program string, args ...string) {
		stdout, stderr, _ := kit.Run(program, append(args, c.Node(1).Addr)...)
		require.Equal(t, `read_committed committed [abc] 4
read_committed aborted [] 4
read_uncommitted committed [abc] 4
read_uncommitted aborted [abc] 4
`, stdout, stderr)
	}
	t.Run("Java", func(t *testing.T) { reads(t, kit.Tool(t, "java"), kit.JavaClass(t, "testdata/ReadToEnd.java")...) })
	t.Run("aiokafka", func(t *testing.T) { reads(t, kit.PythonClients(t), "testdata/read_to_end.py") })
}

func TestMarkersLostWithTheLocalLog(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 1, "remote.storage.enable=true", "local.retention.bytes=1")
	s := l.Node(1)
	l.put(0, "a", 1500)
	remote := l.put(1, "b", 1500)
	lost := l.put(1, "c", 1500)
	l.end(0, true)
	l.end(1, false)
	l.awaitRemote(remote)
	s.Stop()
	files, err := filepath.Glob(filepath.Join(s.Dir, "logs", ledgerTopic+"-0", "0*"))
	require.NoError(t, err)
	for _, name := range append(files, filepath.Join(s.Dir, "logs", "recovery-point-offset-checkpoint")) {
		require.NoError(t, os.Remove(name))
	}
	s.MustStart()
	delete(l.written, lost)
	delete(l.committed, lost)
	l.put(2, "d", 1)
	l.end(2, true)
	l.audit(s, l.awaitStable(), false)
	require.Regexp(t, `(?s)written again.*commit=true.*written again.*commit=false`, s.Log())
}

func TestTransactionsMoveToAnotherLogDirectory(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 1)
	s, other := l.Node(1), t.TempDir()
	s.Set("log.dirs", filepath.Join(s.Dir, "logs")+","+other)
	s.Restart(false)
	l.mix(10, 5)
	open := l.put(0, "a", 1)
	_, err := kadm.NewClient(l.Client()).AlterBrokerReplicaLogDirs(l.ctx(), 1,
		kadm.AlterReplicaLogDirsReq{other: {ledgerTopic: {0: {}}}})
	require.NoError(t, err)
	kit.Eventually(t, time.Minute, "the replica moves", func() bool {
		_, err := os.Stat(filepath.Join(other, ledgerTopic+"-0"))
		return err == nil
	})
	l.put(1, "b", 1)
	require.Equal(t, open, l.offset(-1, 1))
	l.audit(s, l.mix(2, 5), false)
}

// lead makes a replica the leader.
func (l *ledger) lead(admin *kadm.Client, id int32) {
	_, err := admin.AlterPartitionAssignments(l.ctx(), kadm.AlterPartitionAssignmentsReq{
		ledgerTopic: {0: {id, id%3 + 1, (id+1)%3 + 1}},
	})
	require.NoError(l.t, err)
	kit.Eventually(l.t, time.Minute, "the leader changes", func() bool {
		_, err := admin.ElectLeaders(l.ctx(), kadm.ElectPreferredReplica, kadm.TopicsSet{ledgerTopic: {0: {}}})
		return err == nil && l.Leader(ledgerTopic, 0) == id
	})
}

// Guards against TX-11: the last stable offset falls after a change of leader.
func TestStableOffsetAcrossElections(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 3)
	var done atomic.Bool
	defer done.Store(true)
	watcher := kit.NewWorkers(t)
	watcher.Go(func() {
		var conns []*kit.Raw
		for _, s := range l.Nodes {
			conns = append(conns, kit.Dial(t, s.Addr))
		}
		var last kmsg.ListOffsetsResponseTopicPartition
		for i := 0; !done.Load(); i++ {
			p := conns[i%3].Call(ledgerListing(-1, 1)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
			if p.ErrorCode == 0 && p.LeaderEpoch >= last.LeaderEpoch { // a client ignores a former leader
				require.GreaterOrEqual(t, p.Offset, last.Offset)
				last = p
			}
		}
		require.Positive(t, last.Offset)
	})
	admin := kadm.NewClient(l.Client())
	elections := 6 // each leader with each writer
	if kit.AllCases() {
		elections = 30
	}
	for i := range elections {
		open := l.put(i%2, "k", 100)
		l.end((i+1)%2, i%3 > 0)
		l.lead(admin, int32(i%3+1))
		require.LessOrEqual(t, l.offset(-1, 1), open)
	}
	done.Store(true)
	watcher.Wait()
	end := l.mix(0, 1)
	for _, s := range l.Nodes {
		l.audit(s, end, false)
	}
}

func TestReplicaStartsFromTheTierInsideATransaction(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 3, "remote.storage.enable=true", "local.retention.bytes=1")
	l.mix(4, 5)
	away := l.stopFollower()
	l.put(0, "a", 1500)
	l.put(0, "b", 1500)
	remote := l.put(0, "c", 1500)
	open := l.put(1, "d", 1500) // the tier ends here
	l.put(0, "e", 1500)
	l.end(0, false)
	l.awaitRemote(remote)
	l.Start(away)
	l.AwaitInSync(ledgerTopic)
	l.lead(kadm.NewClient(l.Client()), away)
	require.Equal(t, []int64{open, open}, []int64{l.offset(-4, 0), l.offset(-1, 1)})
	l.end(1, true)
	end := l.awaitStable()
	for _, s := range l.Nodes {
		l.audit(s, end, false)
	}
}

// Guards against CO-01 and CO-09: compaction changes what read_committed sees, or never
// comes to rest among markers. A replica is away while a marker comes and goes.
func TestCompactionOfTransactionsOnEveryReplica(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 3, "cleanup.policy=compact,delete", "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=1")
	end := l.mix(20, 10)
	l.audit(l.leader(), end, true)
	aborted := l.put(2, "0", 100)
	away := l.stopFollower()
	l.end(2, false)
	l.writers = l.writers[:2] // no later marker ends that transaction
	marker, c := l.awaitStable()-1, kit.Dial(t, l.leader().Addr)
	kit.Eventually(t, time.Minute, "the marker is removed", func() bool {
		l.put(0, "filler", 1500)
		l.end(0, true)
		var b kmsg.RecordBatch
		require.NoError(t, b.ReadFrom(c.FetchRecords(kit.Fetch(12, ledgerTopic, 0, marker, 1)).RecordBatches))
		return b.FirstOffset > marker || b.NumRecords == 0
	})
	end = l.mix(6, 10)
	l.Start(away)
	l.AwaitInSync(ledgerTopic)
	admin := kadm.NewClient(l.Client())
	l.lead(admin, away)
	require.Equal(t, end, l.offset(-1, 1))
	require.NotContains(t, l.readAll(l.Node(away), end, 0), aborted)
	for _, s := range l.Nodes {
		l.audit(s, end, true)
	}

	deleted, err := admin.DeleteRecords(l.ctx(), kadm.Offsets{ledgerTopic: {0: {Topic: ledgerTopic, At: marker + 2}}})
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	passes, since := "", time.Now()
	kit.Eventually(t, time.Minute, "compaction rests for five intervals", func() bool {
		now := ""
		for _, s := range l.Nodes {
			require.Zero(t, s.Metric("strandline_compaction_failures_total"))
			now += fmt.Sprintln(s.Metric("strandline_compaction_passes_total"))
		}
		if now != passes {
			passes, since = now, time.Now()
		}
		return time.Since(since) > 500*time.Millisecond
	})
}
