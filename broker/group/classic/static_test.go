package classic

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
)

// deployment is a group whose only member is static.
type deployment struct {
	t            *testing.T
	g            *Group
	cfg          Config
	topics       partitionCounts
	protocolType string
	records      []group.Record
	causes       []group.RebalanceKind
	starts       int
	joined       *group.JoinResponse
}

// deploy returns a stable group. Its member subscribes to the topics t and u, which have 2 and 0 partitions.
func deploy(t *testing.T, protocolType string, assignment []byte) *deployment {
	d := &deployment{t: t, cfg: generous, topics: partitionCounts{"t": 2}, protocolType: protocolType}
	d.cfg.Topics = func() Topics { return d.topics }
	d.g = New(d.cfg, "g", start)
	d.restart(metadata("t+u"))
	d.apply(d.g.Tick(start))
	require.NoError(t, d.sync(assignment))
	d.causes = nil
	return d
}

// partitionsOfT encodes an assignment with user data, as that of Kafka Streams has.
func partitionsOfT(partitions ...int32) []byte {
	a := kmsg.ConsumerMemberAssignment{
		Version:  3,
		Topics:   []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: partitions}},
		UserData: []byte("tasks"),
	}
	return a.AppendTo(nil)
}

// apply returns the error of the last reply.
func (d *deployment) apply(fx group.Effects) (err error) {
	d.records = append(d.records, fx.Records...)
	for _, c := range fx.Causes {
		d.causes = append(d.causes, c.Kind)
	}
	for _, r := range fx.Replies {
		err = r.Err
		if r.Join != nil && err == nil {
			d.joined = r.Join
		}
	}
	return err
}

func (d *deployment) join(memberID, instance string, subscription []byte) error {
	d.starts++
	return d.apply(d.g.Join(start, group.JoinRequest{
		MemberID:         memberID,
		InstanceID:       instance,
		NewMemberID:      fmt.Sprint("m", d.starts),
		ProtocolType:     d.protocolType,
		Protocols:        []group.Protocol{{Name: "range", Metadata: subscription}},
		SessionTimeout:   time.Minute,
		RebalanceTimeout: time.Minute,
	}))
}

func (d *deployment) restart(subscription []byte) {
	require.NoError(d.t, d.join("", "A", subscription))
}

func (d *deployment) sync(assignment []byte) error {
	return d.apply(d.g.Sync(start, group.SyncRequest{
		MemberID:    d.joined.MemberID,
		InstanceID:  "A",
		Generation:  d.joined.Generation,
		Assignments: []group.Assignment{{MemberID: d.joined.MemberID, Assignment: assignment}},
	}))
}

func (d *deployment) heartbeat() error {
	req := group.HeartbeatRequest{MemberID: d.joined.MemberID, InstanceID: "A", Generation: d.joined.Generation}
	return d.apply(d.g.Heartbeat(start, req))
}

func (d *deployment) load() {
	var err error
	d.g, err = Load(d.cfg, "g", start, d.records)
	require.NoError(d.t, err)
}

func TestWhenARestartRebalances(t *testing.T) {
	const consumers = group.ConsumerProtocol
	withUserData := kmsg.ConsumerMemberMetadata{Topics: []string{"t", "u"}, UserData: []byte("process 2")}
	all := partitionsOfT(0, 1)
	for _, c := range []struct {
		name, protocolType       string
		assignment, subscription []byte
		want                     group.RebalanceKind
	}{
		{"the same topics", consumers, all, metadata("t+u"), ""},
		{"another order, and one twice", consumers, all, metadata("u+t+u"), ""},
		{"other user data", consumers, all, withUserData.AppendTo(nil), ""},
		{"one more topic", consumers, all, metadata("t+u+v"), group.SubscriptionChanged},
		{"one topic less", consumers, all, metadata("t"), group.SubscriptionChanged},
		{"Connect", "connect", nil, metadata("v"), ""},
		{"an unassigned partition", consumers, partitionsOfT(0), metadata("t+u"), group.PartitionUnassigned},
		{"as many, but not the same", consumers, partitionsOfT(0, 0, 2), metadata("t+u"), group.PartitionUnassigned},
		{"no assignment", consumers, nil, metadata("t+u"), group.PartitionUnassigned},
		{"an assignment in another format", consumers, []byte("x"), metadata("t+u"), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := deploy(t, c.protocolType, c.assignment)
			d.restart(c.subscription)
			require.NoError(t, d.sync(c.assignment))
			require.NoError(t, d.heartbeat())
			if c.want == "" {
				require.Empty(t, d.causes)
				require.EqualValues(t, 1, d.g.Generation())
			} else {
				require.Equal(t, []group.RebalanceKind{c.want}, d.causes)
				require.EqualValues(t, 2, d.g.Generation())
			}
		})
	}
}

func TestTheGroupNoticesAddedPartitionsUntilItsNextRebalance(t *testing.T) {
	for name, loseLeader := range map[string]func(*deployment){
		"load":    (*deployment).load,
		"restart": func(d *deployment) { d.restart(metadata("t+u")) },
	} {
		t.Run(name, func(t *testing.T) {
			d := deploy(t, group.ConsumerProtocol, partitionsOfT(0, 1))
			loseLeader(d)
			require.NoError(t, d.heartbeat())
			d.topics["other"] = 1
			require.NoError(t, d.heartbeat())
			d.topics["u"] = 1
			require.ErrorIs(t, d.heartbeat(), group.ErrRebalanceInProgress)

			// The assignor leaves the partition out. From now on that is the leader's business.
			require.NoError(t, d.join(d.joined.MemberID, "A", metadata("t+u")))
			require.NoError(t, d.sync(partitionsOfT(0, 1)))
			d.topics["u"] = 2
			require.NoError(t, d.heartbeat())
			require.Equal(t, []group.RebalanceKind{group.PartitionUnassigned}, d.causes)
		})
	}
}

func TestAFollowerThatRejoinsGetsAnUnassignedPartition(t *testing.T) {
	d := deploy(t, group.ConsumerProtocol, partitionsOfT(0, 1))
	require.NoError(t, d.join("", "B", metadata("v")))
	require.NoError(t, d.join("m1", "A", metadata("t+u")))
	d.joined.MemberID = "m1"
	require.NoError(t, d.sync(partitionsOfT(0, 1)))
	d.causes = nil

	require.NoError(t, d.join("m2", "B", metadata("v")))
	require.Empty(t, d.causes)
	d.topics["v"] = 1
	require.NoError(t, d.join("m2", "B", metadata("v")))
	require.Equal(t, []group.RebalanceKind{group.PartitionUnassigned}, d.causes)
}

func TestANewCoordinatorKnowsAMemberThatWasReplacedInARebalance(t *testing.T) {
	d := deploy(t, group.ConsumerProtocol, partitionsOfT(0, 1))
	d.restart(metadata("t+u+v"))
	d.load()
	require.ErrorIs(t, d.sync(nil), group.ErrIllegalGeneration)
	require.ErrorIs(t, d.join("m1", "A", metadata("t+u")), group.ErrFencedInstance)
	require.NoError(t, d.join("m2", "A", metadata("t+u+v")))
	require.Equal(t, []group.RebalanceKind{group.SubscriptionChanged, group.SubscriptionChanged}, d.causes)
}

func TestNoOffsetExpiresWhileAClientJoins(t *testing.T) {
	g := New(generous, "g", start)
	require.True(t, g.OffsetsMayExpire())
	req := request(1, "m")
	req.RequireMemberID = true
	g.Join(start, req)
	require.False(t, g.OffsetsMayExpire())
	req.MemberID = "m"
	g.Join(start, req)
	require.False(t, g.OffsetsMayExpire())
}
