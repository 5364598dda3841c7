package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
)

// Group is one output row of `group describe`. Classic groups have no epochs.
type Group struct {
	Group           string      `json:"group"`
	Type            string      `json:"type"`
	State           string      `json:"state"`
	ProtocolType    string      `json:"protocolType"`
	Assignor        string      `json:"assignor"`
	Epoch           *int32      `json:"epoch,omitempty"`
	AssignmentEpoch *int32      `json:"assignmentEpoch,omitempty"`
	Coordinator     Coordinator `json:"coordinator"`
	Members         []Member    `json:"members"`
	Offsets         []Offset    `json:"offsets"`
	TotalLag        int64       `json:"totalLag"` // the sum over the partitions with a known lag
	// Uncommitted lists the partitions of the group's topics that have no committed offset. TotalLag omits them.
	Uncommitted []UncommittedPartitions `json:"uncommitted,omitempty"`
	// Unowned lists the partitions of a stable group's subscribed topics that no member reads. AddUnowned sets it.
	Unowned []Assignment `json:"unowned,omitempty"`
	// LagMs and LagMsAtLeast are the result of Age. ReportTimeLag sets them.
	LagMs        output.OptionalInt `json:"lagMs"`
	LagMsAtLeast bool               `json:"lagMsAtLeast,omitempty"`
	// Rebalances is set by AddRebalances. RebalancesErr says why it is missing.
	Rebalances    *report.GroupRebalances `json:"rebalances,omitempty"`
	RebalancesErr error                   `json:"-"`
	// Queue totals a share group's delivery counts over all partitions. QueueError says why it is missing or incomplete.
	Queue      *report.QueueWork `json:"queue,omitempty"`
	QueueError string            `json:"queueError,omitempty"`
	// Error says why the members or the offsets of a listed group are unknown.
	Error string `json:"error,omitempty"`
	// OffsetsErr is set if the committed offsets are unknown.
	OffsetsErr error `json:"-"`
	// UncommittedErr is set if Uncommitted is unknown.
	UncommittedErr error `json:"-"`

	subscribed  []string // the topics that the members of a consumer group name, with repetitions
	knownReader bool     // the coordinator has said that the group has offsets in Filter.Topic
}

type Coordinator struct {
	ID   int32  `json:"id"`
	Host string `json:"host"`
	Port int32  `json:"port"`
}

type Member struct {
	MemberID         string        `json:"memberId"`
	InstanceID       *string       `json:"instanceId"`
	ClientID         string        `json:"clientId"`
	Host             string        `json:"host"`
	Epoch            *int32        `json:"epoch,omitempty"`
	Assignment       []Assignment  `json:"assignment"`
	TargetAssignment []Assignment  `json:"targetAssignment,omitempty"`
	Tasks            *StreamsTasks `json:"tasks,omitempty"`
}

type Assignment struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

// Offset is a group's position in one partition. Lag needs both Committed and
// LogEnd. Error says why one of them could not be read.
type Offset struct {
	Topic       string             `json:"topic"`
	Partition   int32              `json:"partition"`
	Committed   output.OptionalInt `json:"committedOffset"`
	LeaderEpoch output.OptionalInt `json:"leaderEpoch"`
	Metadata    string             `json:"metadata"`
	LogEnd      output.OptionalInt `json:"logEndOffset"`
	Lag         output.OptionalInt `json:"lag"`
	LagMs       output.OptionalInt `json:"lagMs"` // set by ReportTimeLag
	MemberID    *string            `json:"memberId"`
	InstanceID  *string            `json:"instanceId"`
	ClientID    *string            `json:"clientId"`
	Host        *string            `json:"host"`
	Error       string             `json:"error,omitempty"`
	Unread      Unread             `json:"-"` // set by AddTimeLag
	// OpenTransaction is set by AddOpenTransactions.
	OpenTransaction *OpenTransaction `json:"openTransaction,omitempty"`
	// Queue is set for a share group. Committed is then the start offset.
	Queue *report.QueueWork `json:"queue,omitempty"`
}

// Describe returns one group with its members, lag and rebalances. wait is the timeout of each step in AddLag.
func Describe(ctx context.Context, conn *client.Connection, wait time.Duration, name string) (Group, error) {
	groups, failed, err := DescribeGroups(ctx, conn, []string{name})
	if len(groups) == 0 {
		return Group{}, cmp.Or(err, failed)
	}
	_ = AddLag(ctx, conn, wait, groups) // errors are also recorded in the group
	AddSharePartitionStates(ctx, conn, wait, groups)
	AddRebalances(ctx, conn, wait, groups)
	return groups[0], nil
}

// DescribeListedGroups describes the listed groups, including their members. It omits groups that were deleted after
// the listing.
func DescribeListedGroups(
	ctx context.Context, conn *client.Connection, wait time.Duration, listed []Group,
) (groups []Group) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	// Omit groups whose coordinator lookup failed, because one unauthorized group would fail kadm's whole request.
	coordinators := conn.Admin().FindGroupCoordinators(ctx, namesOf(listed)...)
	var names []string
	for _, g := range listed {
		if coordinators[g.Group].Err == nil {
			names = append(names, g.Group)
		}
	}
	described, refused, err := describeEach(ctx, conn, names)
	for _, g := range listed {
		if d, ok := described[g.Group]; ok {
			groups = append(groups, d)
			continue
		}
		why := cmp.Or(client.GroupError(g.Group, coordinators[g.Group].Err, ""), refused[g.Group], err)
		if !errors.Is(why, kerr.GroupIDNotFound) {
			g.Error = client.ExplainError(why)
			groups = append(groups, g)
		}
	}
	return groups
}

// DescribeGroups describes groups of any type, in the order of names. groupErrs joins the errors of individual groups;
// err means that the whole request failed.
func DescribeGroups(
	ctx context.Context, conn *client.Connection, names []string,
) (groups []Group, groupErrs, err error) {
	described, refused, err := describeEach(ctx, conn, names)
	if err != nil {
		return nil, nil, client.GroupError(strings.Join(names, ", "), err, "")
	}
	for _, name := range names {
		switch g, ok := described[name]; {
		case ok:
			groups = append(groups, g)
		case errors.Is(refused[name], kerr.GroupIDNotFound):
			groupErrs = errors.Join(groupErrs, client.GroupError(name, kerr.GroupIDNotFound, ""))
		default:
			groupErrs = errors.Join(groupErrs, refused[name])
		}
	}
	return groups, groupErrs, nil
}

// describeEach returns each group's description in described, or its error in refused. err means the whole request
// failed.
func describeEach(
	ctx context.Context, conn *client.Connection, names []string,
) (described map[string]Group, refused map[string]error, err error) {
	described, refused = map[string]Group{}, map[string]error{}
	if len(names) == 0 { // given no names, kadm would describe all groups
		return described, refused, nil
	}
	// A broker without KIP-848 rejects this request. Its groups are then described as classic groups below.
	consumers, err := conn.Admin().DescribeConsumerGroups(ctx, names...)
	if (err != nil && ctx.Err() != nil) || client.ConnectionLost(client.FirstBrokerError(err)) {
		return nil, nil, client.FirstBrokerError(err)
	}
	var rest []string
	for _, name := range names {
		g, ok := consumers[name]
		switch {
		case !ok || errors.Is(g.Err, kerr.GroupIDNotFound) || errors.Is(g.Err, kerr.UnsupportedVersion):
			rest = append(rest, name)
		case g.Err != nil:
			refused[name] = client.GroupError(name, g.Err, "")
		default:
			described[name] = consumerGroup(g)
		}
	}
	if len(rest) == 0 {
		return described, refused, nil
	}
	classics, err := conn.Admin().DescribeGroups(ctx, rest...)
	if err != nil && len(classics) == 0 {
		return described, refused, client.FirstBrokerError(err)
	}
	for _, name := range rest {
		g, ok := classics[name]
		switch {
		case !ok:
			refused[name] = client.GroupError(name, cmp.Or(err, error(kerr.CoordinatorNotAvailable)), "")
		case g.Err == nil && g.State == "Dead":
			refused[name] = kerr.GroupIDNotFound
		case g.Err != nil:
			refused[name] = client.GroupError(name, g.Err, g.ErrMessage)
		default:
			described[name] = classicGroup(g)
		}
	}
	describeShareGroups(ctx, conn, described, refused)
	describeStreamsGroups(ctx, conn, described, refused)
	return described, refused, nil
}

func classicGroup(g kadm.DescribedGroup) Group {
	d := Group{
		Group:        g.Group,
		Type:         "classic",
		State:        g.State,
		ProtocolType: g.ProtocolType,
		Assignor:     g.Protocol,
		Coordinator:  Coordinator{g.Coordinator.NodeID, g.Coordinator.Host, g.Coordinator.Port},
		Members:      []Member{},
		Offsets:      []Offset{},
	}
	for _, m := range g.Members {
		set := kadm.TopicsSet{}
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range assigned.Topics {
				set.Add(t.Topic, t.Partitions...)
			}
		}
		if joined, ok := m.Join.AsConsumer(); ok {
			d.subscribed = append(d.subscribed, joined.Topics...)
		}
		d.Members = append(d.Members, Member{
			m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, nil, assignment(set), nil, nil,
		})
	}
	return d
}

func consumerGroup(g kadm.DescribedConsumerGroup) Group {
	d := Group{
		Group:           g.Group,
		Type:            "consumer",
		State:           g.State,
		ProtocolType:    "consumer",
		Assignor:        g.AssignorName,
		Epoch:           &g.Epoch,
		AssignmentEpoch: &g.AssignmentEpoch,
		Coordinator:     Coordinator{g.Coordinator.NodeID, g.Coordinator.Host, g.Coordinator.Port},
		Members:         []Member{},
		Offsets:         []Offset{},
	}
	for _, m := range g.Members {
		d.subscribed = append(d.subscribed, m.SubscribedTopics...)
		d.Members = append(d.Members, Member{
			m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, &m.MemberEpoch, assignment(m.Assignment),
			assignment(m.TargetAssignment), nil,
		})
	}
	return d
}

func assignment(set kadm.TopicsSet) []Assignment {
	all := []Assignment{}
	for _, t := range set.Sorted() {
		all = append(all, Assignment{t.Topic, t.Partitions})
	}
	return all
}

// LagText formats the total lag and counts the partitions whose lag is unknown.
func (g *Group) LagText() string {
	without := map[topicPartition]bool{}
	for _, o := range g.Offsets {
		if !o.Lag.OK {
			without[topicPartition{o.Topic, o.Partition}] = true
		}
	}
	for _, u := range g.Uncommitted {
		for _, p := range u.Partitions {
			without[topicPartition{u.Topic, p}] = true
		}
	}
	unknown := int64(len(without))
	switch {
	case unknown == 0:
		return strconv.FormatInt(g.TotalLag, 10)
	case !g.Lag().OK:
		return "-"
	}
	return fmt.Sprintf("%d, without %s whose lag is not known", g.TotalLag, output.Pluralize(unknown, "partition"))
}
