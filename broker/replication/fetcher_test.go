package replication

import (
	"encoding/binary"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/partition"
	"strandline/internal/cluster"
)

// fetchFrom runs one fetch of a new session. The leader answers for the partitions 0 to 2, with that correlation id.
func (w *world) fetchFrom(correlation byte, parts map[cluster.TopicPartition]*follower) (*fetcher, error) {
	resp := kmsg.FetchResponse{Version: fetchVersion, Topics: []kmsg.FetchResponseTopic{{
		Partitions: []kmsg.FetchResponseTopicPartition{{Partition: 0}, {Partition: 1}, {Partition: 2}},
	}}}
	body := resp.AppendTo([]byte{0, 0, 0, correlation, 0})
	ours, theirs := net.Pipe()
	go func() {
		_, _ = theirs.Read(make([]byte, 1000))
		_, _ = theirs.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}()
	f := &fetcher{m: w.two.Manager, ctx: w.Context(), formatter: kmsg.NewRequestFormatter(), parts: parts}
	f.req.Version = fetchVersion
	f.link = f.m.newFrameConn(f.ctx, ours)
	return f, f.fetchOnce()
}

// R1: a busy follower belongs to another goroutine, and its position may have changed.
func TestOnlyAFollowerThatWaitsGetsAnAnswer(t *testing.T) {
	simulate(t, nil, func(w *world) {
		waiting := &follower{state: stateRequested, held: heldPosition{sentIn: 1}}
		parts := map[cluster.TopicPartition]*follower{{Partition: 0}: {state: stateBusy}, {Partition: 1}: waiting}
		f, err := w.fetchFrom(1, parts)
		require.Error(w, err, "it answers another request")
		require.Empty(w, f.jobs)

		f, err = w.fetchFrom(0, parts)
		require.NoError(w, err)
		require.Len(w, f.jobs, 1)
		require.Same(w, waiting, f.jobs[0].follower)
	})
}

func TestOnlyAPositionThatTheLeaderHoldsIsRenewed(t *testing.T) {
	for name, c := range map[string]struct {
		state           followerState
		removed, queued bool
	}{
		"waiting": {stateRequested, false, true},
		"busy":    {stateBusy, false, false},
		"removed": {stateRequested, true, false},
	} {
		fo, _ := loneFollower(t.Context())
		fo.state = c.state
		f := fo.fetcher
		if !c.removed {
			f.parts = map[cluster.TopicPartition]*follower{fo.tp: fo}
		}
		f.renewRequestedPosition(fo)
		require.Equal(t, c.queued, len(f.due) > 0, name)
	}
}

func TestARemovedReplicaAcknowledgesNoMoreAndStopsNoOther(t *testing.T) {
	simulate(t, nil, func(w *world) {
		var requests atomic.Int64
		_, removed := w.pair(0, func(l, _ *replica) { l.onRequest = func(partition.ReadRequest) { requests.Add(1) } })
		leader, follower := w.pair(1, nil)
		w.two.Removed(removed.TopicPartition())
		w.two.Removed(removed.TopicPartition())
		synctest.Wait()
		requests.Store(0)
		w.net.Reset("one", "two")
		leader.write(10)
		pass(time.Second)
		w.same(leader, follower)
		require.Zero(w, requests.Load())
	})
}

// The new process may have lost what the old one has.
func TestARestartedFollowerEndsTheSessionOfItsOldProcess(t *testing.T) {
	simulate(t, nil, func(w *world) {
		leader, _ := w.pair(0, nil)
		req := kmsg.NewPtrFetchRequest()
		req.Version = fetchVersion
		req.ReplicaState.ID = 2
		req.ReplicaState.Epoch = 8
		conn, _, err := w.two.cfg.Mesh.Open(w.Context(), w.two.cfg.Source(1).Endpoint, FetchStreamKind)
		require.NoError(w, err)
		defer conn.Close()
		_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0))
		require.NoError(w, err)
		synctest.Wait()
		leader.write(10)
		pass(time.Second)
		require.Zero(w, leader.HighWatermark())
	})
}

// A leader considers a follower for the ISR only when it reads for that follower.
func TestAnIdleFollowerIsConsideredAgainWhenBrokersChange(t *testing.T) {
	simulate(t, nil, func(w *world) {
		var requests atomic.Int64
		w.pair(0, func(l, _ *replica) { l.onRequest = func(partition.ReadRequest) { requests.Add(1) } })
		pass(time.Minute)
		requests.Store(0)
		w.one.BrokersChanged()
		synctest.Wait()
		require.Positive(w, requests.Load())
	})
}
