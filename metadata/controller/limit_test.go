package controller

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// limited starts a cluster whose brokers register these limits of replicas. With 0 a broker
// registers none, as earlier releases do.
func limited(t *testing.T, limits ...int) *fleet {
	f := newFleet(t, 0)
	for _, limit := range limits {
		f.joinWith(limit)
	}
	return f
}

func (f *fleet) joinWith(limit int) {
	id := cluster.BrokerID(len(f.machines) + 1)
	m := f.machine(id)
	if limit > 0 {
		m.Defaults[config.ReplicaLimitEntry] = strconv.Itoa(limit)
	}
	f.join(id)
}

func (f *fleet) lacksRoom(req request.Request, fill string) {
	f.t.Helper()
	before := f.hosted()
	err := f.ask(req)
	require.ErrorIs(f.t, err, request.ErrPolicyViolation)
	require.ErrorContains(f.t, err, fill)
	require.ErrorContains(f.t, err, "ulimit -n")
	require.ErrorContains(f.t, err, "broker.replicas.max")
	require.Equal(f.t, before, f.hosted())
}

func growth(total int32, assignment ...ids) request.CreatePartitions {
	return request.CreatePartitions{Topics: []request.MorePartitions{{Name: "t", Total: total, Assignment: assignment}}}
}

func TestCreationStopsAtTheLimit(t *testing.T) {
	f := limited(t, 10, 10, 10)
	f.must(creation("t", 8, 3))
	const fill = "broker 1 holds 8 and its limit is 10"
	dry, dryGrowth := creation("u", 3, 3), growth(11)
	dry.ValidateOnly, dryGrowth.ValidateOnly = true, true
	three := []ids{{1, 2, 3}, {1, 2, 3}, {1, 2, 3}}
	for _, req := range []request.Request{
		creation("u", 3, 3), dry, creation("u", 7, 1), creation("u", -1, -1, ids{1}, ids{1}, ids{1}),
		growth(11), dryGrowth, growth(11, three...),
		request.RecoverTopics{
			Topics: []request.RecoveredTopic{{
				RestoredTopic: request.RestoredTopic{ID: cluster.TopicID{9}, Name: "u", Partitions: 3}, Replication: 3,
			}},
		},
	} {
		f.lacksRoom(req, fill)
	}
	f.must(growth(10))
	f.lacksRoom(creation("u", -1, -1), "holds 10")

	f.must(creation("__consumer_offsets", 50, 3))
	f.must(request.DeleteTopics{Topics: []request.TopicRef{{Name: "t"}}})
	f.must(creation("u", 10, 3))
	require.Equal(t, []int32{60, 60, 60}, f.hosted(), "internal topics neither count nor are refused")
}

func TestTopicsOfOneRequestShareTheRoom(t *testing.T) {
	for _, dry := range []bool{true, false} {
		f := limited(t, 10, 10)
		req := request.CreateTopics{ValidateOnly: dry}
		for _, one := range []request.CreateTopics{
			creation("a", 6, 2), creation("b", 5, 2), creation("c", -1, -1, ids{1, 2}, ids{2, 1}), creation("d", 3, 2),
			creation("e", 2, 2),
			creation("f", -1, -1, ids{2}),
		} {
			req.Topics = append(req.Topics, one.Topics...)
		}
		out := f.c.Handle(req, f.now)
		f.play(out)
		result, err := out.Reply(f.img)
		require.NoError(t, err)
		var created string
		for _, topic := range result.(request.CreateTopicsResult).Topics {
			if topic.Err == nil {
				created += topic.Name
			}
		}
		require.Equal(t, "ace", created, "a refused topic takes no room")
	}
}

func TestUncommittedCreationsCount(t *testing.T) {
	f := limited(t, 10, 10)
	f.hold = true
	f.must(creation("a", 6, 2))
	f.lacksRoom(creation("b", 6, 2), "holds 6")
}

func TestLimitHoldsRightAfterAFailover(t *testing.T) {
	f := limited(t, 4, 10, 10)
	f.fence(1)
	f.newController()
	f.lacksRoom(creation("t", 5, 3), "adds 15 replica(s). The replicas do not fit: broker 1 holds 0 and its limit is 4")
	f.lacksRoom(creation("t", 21, 1), "broker 3 holds 0 and its limit is 10")
}

func TestHeartbeatsCarryTheCurrentLimit(t *testing.T) {
	for name, f := range map[string]*fleet{"lone": newFleet(t, 1), "cluster": limited(t, 10, 10)} {
		beat := func(limit int) {
			f.must(request.Heartbeat{Broker: 1, Epoch: f.epoch(1), CaughtUpTo: f.index, ReplicaLimit: limit})
		}
		req := creation("t", 5, int16(len(f.machines)))
		beat(4)
		f.lacksRoom(req, "broker 1 holds 0 and its limit is 4")
		beat(5)
		require.NoError(t, f.ask(req), name)
	}
}

func TestPlacementPrefersBrokersWithRoom(t *testing.T) {
	f := limited(t, 3, 0, 0)
	f.must(creation("t", 300, 2))
	require.EqualValues(t, 3, f.hosted()[0], "and a broker that reports no limit has none")
}

func TestReassignmentStopsAtTheLimit(t *testing.T) {
	f := limited(t, 1, 1, 1).on(1)
	f.must(creation("u", -1, -1, ids{2}))
	f.lacksRoom(move(2), "broker 2 holds 1 and its limit is 1")
	f.lacksRoom(move(1, 2, 3), "broker 2 holds 1")
	both := move(1, 3)
	both.Partitions = append([]request.Reassignment{{Topic: "u", Replicas: ids{3}}}, both.Partitions...)
	f.must(both)
	f.has("replicas=[1]")
	require.Equal(t, []int32{1, 1, 1}, f.hosted())
}

func TestBrokerOverItsLimitCanShrink(t *testing.T) {
	f := limited(t, 0, 0)
	f.must(creation("t", 4, 2))
	f.must(request.Heartbeat{Broker: 1, Epoch: f.epoch(1), CaughtUpTo: f.index, ReplicaLimit: 1})
	f.must(move(2, 1))
	f.must(move(1))
	f.must(request.DeleteTopics{Topics: []request.TopicRef{{Name: "t"}}})
}

func TestRebalanceStopsAtTheLimit(t *testing.T) {
	f := limited(t, 30, 30, 30)
	f.must(creation("t", 24, 3))
	f.joinWith(9)
	f.must(request.Rebalance{})
	f.tick() // plans nine moves
	f.must(creation("u", -1, -1, ids{4}, ids{4}, ids{4}))
	f.finishMoves()
	require.EqualValues(t, 9, f.hosted()[3])
}

func TestDrainNeedsRoom(t *testing.T) {
	f := limited(t, 10, 10, 10)
	f.must(creation("t", 21, 1))
	err := f.ask(request.Drain{Broker: 1})
	require.ErrorContains(t, err, "Broker 1 cannot be drained.")
	require.ErrorContains(t, err, "broker 2 holds 7 and its limit is 10")

	f.joinWith(2)
	f.must(request.Drain{Broker: 1})
	f.must(creation("u", -1, -1, ids{4}, ids{4}))
	for range 10 {
		f.wait(time.Second)
		f.catchUp()
	}
	require.Equal(t, []int32{1, 10, 10, 2}, f.hosted())
	f.waitsFor(request.WaitLimit)
	f.must(request.DeleteTopics{Topics: []request.TopicRef{{Name: "u"}}})
	f.finishMoves()
	require.Equal(t, []int32{0, 10, 10, 1}, f.hosted())
}
