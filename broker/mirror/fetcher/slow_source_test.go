package fetcher

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/mirror"
	"strandline/internal/cluster"
)

// slowSource adds Kafka's tier and quota to the world's source. Only partition 0 is tiered. The world's lock guards it.
type slowSource struct {
	w *world

	localStart cluster.Offset
	tierRate   int // bytes a second, after 100 ms
	quota      int // bytes a second; 0: no limit
	sent       map[time.Time]int
	largest    int // of the limits with which partition 0 was read from the disk
}

// slowConnection answers one fetch at a time, as Kafka does.
type slowConnection struct {
	*slowSource
	other *slowConnection
	busy  chan struct{}
	asked kmsg.FetchRequestTopicPartition // partition 0 in the connection's session
}

func (c *slowConnection) second() sourceClient { return c.other }

func runSlow(t *testing.T, test func(w *world, s *slowSource)) {
	run(t, func(w *world) {
		s := &slowSource{w: w, sent: map[time.Time]int{}}
		second := &slowConnection{slowSource: s, busy: make(chan struct{}, 1)}
		w.connection = &slowConnection{slowSource: s, other: second, busy: make(chan struct{}, 1)}
		test(w, s)
	})
}

func (c *slowConnection) request(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	fetch, isFetch := req.(*kmsg.FetchRequest)
	if isFetch {
		c.busy <- struct{}{}
		defer func() { <-c.busy }()
	}
	resp, err := c.w.request(ctx, broker, req)
	if err != nil {
		return nil, err
	}
	defer c.w.lock()()
	if isFetch {
		c.applyLimits(ctx, fetch, resp.(*kmsg.FetchResponse))
		c.applyQuota(ctx, resp.(*kmsg.FetchResponse))
	} else if list, ok := req.(*kmsg.ListOffsetsRequest); ok {
		if p := list.Topics[0].Partitions[0]; p.Partition == 0 && p.Timestamp == earliestLocalTimestamp {
			resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset = int64(c.localStart)
		}
	}
	return resp, nil
}

// applyLimits cuts partition 0 to its limit, and drops its records if the tier needs over 500 ms for that much.
func (c *slowConnection) applyLimits(ctx context.Context, req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
	asked := c.asked
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if p.Partition == 0 {
				asked = p
			}
		}
	}
	if req.SessionEpoch != noSession {
		c.asked = asked
	}
	if len(resp.Topics) == 0 || resp.Topics[0].Partitions[0].Partition != 0 {
		return
	}
	p, size := &resp.Topics[0].Partitions[0], 0
	for b := range (mirror.Fetched{Records: p.RecordBatches}).Batches {
		if size > 0 && size+len(b) > int(asked.PartitionMaxBytes) {
			break
		}
		size += len(b)
	}
	p.RecordBatches = p.RecordBatches[:size]
	if asked.FetchOffset >= int64(c.localStart) {
		c.largest = max(c.largest, size)
		return
	}
	took := 100*time.Millisecond + time.Duration(size)*time.Second/time.Duration(c.tierRate)
	if took > 500*time.Millisecond {
		took, p.RecordBatches = 500*time.Millisecond, nil
	}
	c.w.sleep(ctx, took)
}

// applyQuota empties a response that would exceed the quota of the last 11 seconds.
func (c *slowConnection) applyQuota(ctx context.Context, resp *kmsg.FetchResponse) {
	size, used := len(resp.AppendTo(nil)), 0
	for at, bytes := range c.sent {
		if time.Since(at) < 11*time.Second {
			used += bytes
		}
	}
	if excess := used + size - 11*c.quota; c.quota > 0 && excess > 0 {
		resp.Topics, resp.ThrottleMillis = nil, int32(1+1000*excess/c.quota)
		c.w.sleep(ctx, time.Duration(resp.ThrottleMillis)*time.Millisecond)
		return
	}
	c.sent[time.Now()] += size
}

// writeBacklog adds batches of 50 kB to partition 0.
func (w *world) writeBacklog(batches int) {
	w.theirs[0].write(slices.Repeat([]string{strings.Repeat("x", 50_000)}, batches)...)
}

// requireOtherKeepsUp writes to partition 1 for some seconds, and expects each record within one.
func (w *world) requireOtherKeepsUp(seconds int) {
	w.t.Helper()
	for range seconds {
		w.theirs[1].write("live")
		w.pass(time.Second)
		require.Equal(w.t, w.theirs[1].end(), w.ours[1].end())
	}
}

func TestASlowTierIsCopiedAndHoldsUpNoOtherPartition(t *testing.T) {
	for name, c := range map[string]struct{ rate, batches, seconds int }{
		"4 MiB take too long": {5_000_000, 300, 7},
		"1 MiB take too long": {500_000, 60, 15},
	} {
		t.Run(name, func(t *testing.T) {
			runSlow(t, func(w *world, s *slowSource) {
				w.writeBacklog(c.batches)
				s.localStart, s.tierRate = w.theirs[0].end(), c.rate
				w.requireOtherKeepsUp(c.seconds)
				require.Equal(w.t, w.theirs[0].end(), w.ours[0].end())

				w.pass(2 * checkInterval)
				w.writeBacklog(200)
				w.pass(5 * time.Second)
				require.Equal(w.t, w.theirs[0].end(), w.ours[0].end())
				require.InDelta(w.t, maxPartitionBytes, s.largest, 60_000, "reads from the disk have their full size")
			})
		})
	}
}

func TestATierThatHangsIsNamedAndHoldsUpNoOtherPartition(t *testing.T) {
	runSlow(t, func(w *world, s *slowSource) {
		w.theirs[0].write("a")
		w.requireCaughtUp()
		w.writeBacklog(20) // it leaves the disk while the partition is a member
		s.localStart, s.tierRate = w.theirs[0].end(), 1
		w.pass(10 * time.Second)
		w.requireOtherKeepsUp(40)
		require.Contains(w.t, w.state().Reason, "remote.fetch.max.wait.ms")

		w.leadership++ // now the comparison needs the tier too
		w.pass(2 * time.Second)
		w.requireOtherKeepsUp(10)
		s.tierRate = 1_000_000
		w.pass(10 * time.Second)
		w.requireCaughtUp()
	})
}

func TestAPartitionThatFallsIntoTheTierIsNoticedBesideABusyOne(t *testing.T) {
	runSlow(t, func(w *world, s *slowSource) {
		w.writeBacklog(200)
		w.pass(5 * time.Second) // responses have grown to their full size
		w.writeBacklog(100)
		s.localStart, s.tierRate = w.theirs[0].end(), 5_000_000
		for range 100 { // no response is empty
			w.theirs[1].write("live")
			w.pass(100 * time.Millisecond)
		}
		require.Equal(w.t, w.theirs[0].end(), w.ours[0].end())
	})
}

func TestCopyingUsesAQuotaAndJoinsUnderIt(t *testing.T) {
	runSlow(t, func(w *world, s *slowSource) {
		s.quota = 100_000
		w.writeBacklog(200)
		for range 3 {
			w.leadership++
			for range 40 {
				w.pass(time.Second)
				require.NotContains(w.t, w.state().Reason, "source")
			}
		}
		w.pass(30 * time.Second)
		require.Equal(w.t, w.theirs[0].end(), w.ours[0].end(), "10 MB need 100 s at least")
	})
}

func TestAQuotaThatRefusesEveryFetchIsNamed(t *testing.T) {
	runSlow(t, func(w *world, s *slowSource) {
		w.requireCaughtUp()
		s.quota = 4000 // one batch is more than it ever allows
		w.writeBacklog(1)
		w.pass(maxThrottled + 10*time.Second)
		require.Contains(w.t, w.state().Reason, "consumer_byte_rate")
		w.theirs[1].write("live")
		w.pass(10 * time.Second)
		require.Equal(w.t, w.theirs[1].end(), w.ours[1].end())
		s.quota = 0
		w.requireCaughtUp()
	})
}

func TestResponsesStaySmallForAWhileAfterAThrottle(t *testing.T) {
	s, now := newFetchSizes(false), time.Now()
	s.noteAnswer(maxPartitionBytes, time.Millisecond, now)
	s.noteThrottle(now)
	s.noteAnswer(maxPartitionBytes, time.Millisecond, now.Add(quotaWindow))
	require.EqualValues(t, maxResponseBytes/2, s.maxBytes())
	s.noteAnswer(maxPartitionBytes, time.Millisecond, now.Add(quotaWindow+time.Second))
	require.EqualValues(t, maxResponseBytes, s.maxBytes())
}

func TestRemoteReadsOpenNoSessionAndFitKafkasReaders(t *testing.T) {
	s, sizes, req := newSession(true), newFetchSizes(true), &kmsg.FetchRequest{}
	s.advance(&kmsg.FetchResponse{})
	s.fill(req, 1)
	require.EqualValues(t, noSession, req.SessionEpoch)
	sizes.noteAnswer(maxResponseBytes, time.Millisecond, time.Now())
	require.Equal(t, maxRemoteReads*sizes.partition, sizes.maxBytes())
}
