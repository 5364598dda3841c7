package crashes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// offsetKey is the place of one committed offset.
type offsetKey struct {
	group, topic string
	partition    int32
}

// commitLedger records sent and acknowledged commits. Each place has one
// committer, whose offsets rise.
type commitLedger struct {
	mu    sync.Mutex
	acked map[offsetKey]int64 // the last acknowledged offset
	sent  map[offsetKey]int64 // the highest offset that was ever sent
	gone  map[string]bool     // groups whose deletion was answered
	acks  int
}

func newCommitLedger() *commitLedger {
	return &commitLedger{acked: map[offsetKey]int64{}, sent: map[offsetKey]int64{}, gone: map[string]bool{}}
}

func (l *commitLedger) sending(at int64, places ...offsetKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range places {
		l.sent[p] = max(l.sent[p], at)
	}
}

func (l *commitLedger) acknowledged(at int64, places ...offsetKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acks++
	for _, p := range places {
		l.acked[p] = max(l.acked[p], at)
	}
}

func (l *commitLedger) ackedNow() map[offsetKey]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.acked)
}

func (l *commitLedger) sentNow() map[offsetKey]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.sent)
}

// check asks for every place, and for every deleted group. Each offset must be
// between the last acknowledged one and the last one sent.
func (l *commitLedger) check(t *testing.T, addr, when string) {
	t.Helper()
	cl := groupClient(t, addr)
	defer cl.Close()
	adm := kadm.NewClient(cl)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	low := l.ackedNow()
	groups := map[string]bool{}
	for p := range low {
		groups[p.group] = true
	}
	for group := range groups {
		offsets, err := adm.FetchOffsets(ctx, group)
		require.NoError(t, err, "%s: offsets of %s", when, group)
		high := l.sentNow()
		for p, acked := range low {
			if p.group != group {
				continue
			}
			got, ok := offsets.Lookup(p.topic, p.partition)
			require.True(t, ok, "%s: %v was acknowledged at %d and is gone", when, p, acked)
			require.NoError(t, got.Err, "%s: %v", when, p)
			at := committedAs(t, group, got, 1)
			require.GreaterOrEqual(t, at, acked, "%s: %v went back", when, p)
			require.LessOrEqual(t, at, high[p], "%s: %v was never sent", when, p)
		}
	}
	l.checkGone(ctx, t, adm, when)
}

func (l *commitLedger) checkGone(ctx context.Context, t *testing.T, adm *kadm.Client, when string) {
	t.Helper()
	l.mu.Lock()
	gone := maps.Clone(l.gone)
	l.mu.Unlock()
	if len(gone) == 0 {
		return
	}
	listed, err := adm.ListGroups(ctx)
	require.NoError(t, err, when)
	for group := range gone {
		_, there := listed[group]
		require.False(t, there, "%s: the deletion of %s was acknowledged", when, group)
	}
}

// groupClient asks again until a broker that is down is up.
func groupClient(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(addr), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
		kgo.RequestRetries(1000),
		kgo.RetryTimeout(30 * time.Second), kgo.DialTimeout(time.Second), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.AlwaysRetryEOF(),
	}, opts...)...)
	require.NoError(t, err)
	return cl
}

// topicRef names a topic in both ways.
type topicRef struct {
	name string
	id   [16]byte
}

// commitOffset commits one offset for several partitions of a topic, without
// joining the group. It returns what was refused or not answered.
func commitOffset(
	ctx context.Context, cl *kgo.Client, group string, topic topicRef, at int64, partitions ...int32,
) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation = group, -1
	rt := kmsg.NewOffsetCommitRequestTopic()
	rt.Topic, rt.TopicID = topic.name, topic.id
	for _, p := range partitions {
		rp := kmsg.NewOffsetCommitRequestTopicPartition()
		rp.Partition, rp.Offset, rp.Metadata = p, at, new(fmt.Sprint(group, " at ", at))
		rt.Partitions = append(rt.Partitions, rp)
	}
	req.Topics = append(req.Topics, rt)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("%s-%d: %w", topic.Topic, p.Partition, err)
			}
		}
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != len(partitions) {
		return fmt.Errorf("the answer is not about what was committed: %+v", resp)
	}
	return nil
}

// committedAs returns the offset that commitOffset sent, from the metadata. After a crash,
// the offset itself is lowered to the log's end.
func committedAs(t *testing.T, group string, o kadm.OffsetResponse, end int64) (at int64) {
	t.Helper()
	_, err := fmt.Sscanf(o.Metadata, group+" at %d", &at)
	require.NoError(t, err)
	require.Contains(t, []int64{at, min(at, end)}, o.At, "offset and metadata are of one commit")
	return at
}

// commitRising commits 1, 2, 3 ... until ctx ends, each until it is answered.
func (l *commitLedger) commitRising(
	ctx context.Context, t *testing.T, addr, group string, topic topicRef, partitions ...int32,
) {
	cl := groupClient(t, addr)
	defer cl.Close()
	var places []offsetKey
	for _, p := range partitions {
		places = append(places, offsetKey{group, topic.name, p})
	}
	for at := int64(1); ctx.Err() == nil; at++ {
		l.sending(at, places...)
		for ctx.Err() == nil {
			err := commitOffset(ctx, cl, group, topic, at, partitions...)
			if err == nil {
				l.acknowledged(at, places...)
				break
			}
			if ctx.Err() == nil && !down(err) {
				t.Errorf("%s at %d: %v", group, at, err)
				return
			}
		}
	}
}

// down reports whether a stopped or loading broker can cause this error.
func down(err error) bool {
	return kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) || errors.Is(err, context.DeadlineExceeded) ||
		errors.As(err, new(interface{ Timeout() bool })) || errors.Is(err, kgo.ErrClientClosed)
}

// deleteGroups makes groups that have only offsets, and deletes them.
func (l *commitLedger) deleteGroups(ctx context.Context, t *testing.T, addr string, topic topicRef) {
	cl := groupClient(t, addr)
	defer cl.Close()
	adm := kadm.NewClient(cl)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for n := 0; ctx.Err() == nil; n++ {
		<-tick.C
		group := fmt.Sprint("doomed-", n)
		if err := commitOffset(ctx, cl, group, topic, int64(n), 0, 1); err != nil {
			continue
		}
		// A deletion that is repeated because its answer was lost finds no group.
		_, err := adm.DeleteGroup(ctx, group)
		if err == nil || errors.Is(err, kerr.GroupIDNotFound) {
			l.mu.Lock()
			l.gone[group] = true
			l.mu.Unlock()
		}
	}
}

// TestCommitsSurviveKills kills the server at random while clients that are not
// members commit offsets and delete groups. The log of the groups rolls and is
// compacted all the time. After every start no offset is older than the last
// acknowledged one, and no deleted group is back (GR-05).
// TestCrowdThroughKillsAndPauses covers the commits of members.
func TestCommitsSurviveKills(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts servers")
	}
	rounds := 3
	if kit.Long() {
		rounds = 50
	}
	r := rand.New(rand.NewPCG(kit.Seed(t), 5))
	addr := kit.FreeAddr(t)
	s := kit.New(t, t.TempDir(), map[string]string{
		"listeners":                        "PLAINTEXT://" + addr,
		"remote.log.storage.system.enable": "false",
		"offsets.topic.num.partitions":     "5",
		"offsets.topic.segment.bytes":      "30000",
		"log.cleaner.backoff.ms":           "50",
		"log.cleaner.min.cleanable.ratio":  "0.01",
		"log.cleaner.delete.retention.ms":  "100",
		"log.initial.task.delay.ms":        "100",
		"log.segment.delete.delay.ms":      "100",
	})
	s.MustStart()
	const topic, partitions = "read", 4
	ref := fillTopic(t, addr, topic, partitions, 1)
	l := newCommitLedger()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	wg := kit.NewWorkers(t)
	for n := range 6 {
		group := fmt.Sprint("rising-", n)
		wg.Go(func() { l.commitRising(ctx, t, addr, group, ref, 0, 1) })
		wg.Go(func() { l.commitRising(ctx, t, addr, group, ref, 2) })
	}
	wg.Go(func() { l.deleteGroups(ctx, t, addr, ref) })
	for round := range rounds {
		kit.Pause(time.Duration(100+r.IntN(900)) * time.Millisecond)
		s.Kill()
		s.MustStart()
		l.check(t, addr, fmt.Sprint("after kill ", round))
	}
	kit.Eventually(t, time.Minute, "every client has made progress", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		for n := range 6 {
			if l.acked[offsetKey{fmt.Sprint("rising-", n), topic, 1}] <= int64(2*rounds) {
				return false
			}
		}
		return len(l.gone) > 0
	})
	stop()
	wg.Wait()
	l.check(t, addr, "at rest")
	s.Restart(false)
	l.check(t, addr, "after an orderly stop")
	s.Restart(true)
	l.check(t, addr, "after the last kill")
	acked := l.ackedNow()
	l.mu.Lock()
	defer l.mu.Unlock()
	t.Logf("%d kills, %d acknowledged commits, %d acknowledged deletions: %v", rounds+1, l.acks, len(l.gone), acked)
}

// fillTopic makes a topic and writes that many small records to each partition.
func fillTopic(t *testing.T, addr, topic string, partitions int32, records int) topicRef {
	t.Helper()
	cl := groupClient(t, addr, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	configs := map[string]*string{}
	if records > 0 { // a group's offset survives a power loss only with its records
		configs["flush.messages"] = new("1")
	}
	made, err := kadm.NewClient(cl).CreateTopic(t.Context(), partitions, 1, configs, topic)
	require.NoError(t, err)
	for n := range records {
		for p := range partitions {
			cl.Produce(t.Context(), &kgo.Record{Partition: p, Value: fmt.Append(nil, n)}, func(_ *kgo.Record, err error) {
				if err != nil {
					t.Errorf("produce: %v", err)
				}
			})
		}
	}
	require.NoError(t, cl.Flush(t.Context()))
	return topicRef{topic, made.ID}
}
