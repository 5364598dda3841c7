package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/broker/extension"
)

// offsetsTopic keeps the groups. The leaders of its partitions are the coordinators.
const offsetsTopic = "__consumer_offsets"

// ListWithLag returns the groups that the user may see, sorted by name, with their lag and
// members. wait bounds each of its three steps. An error means that groups may be
// missing. It reads every offset in the cluster; for one topic, use FindReaders.
func ListWithLag(ctx context.Context, conn *client.Connection, wait time.Duration) ([]Group, error) {
	groups, gap := listWithin(ctx, conn, wait, Filter{})
	groups, doubt := withLag(ctx, conn, wait, groups)
	return groups, cmp.Or(gap, doubt)
}

// listWithin is ListGroups with a timeout. An error means that groups may be missing.
func listWithin(ctx context.Context, conn *client.Connection, wait time.Duration, filter Filter) ([]Group, error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	groups, leaderless, err := ListGroups(ctx, conn, filter)
	return groups, cmp.Or(noResponseError(err, "a coordinator"), leaderless)
}

// withLag returns the listed groups that the user may see, with their lag and members.
func withLag(ctx context.Context, conn *client.Connection, wait time.Duration, groups []Group) ([]Group, error) {
	_ = AddLag(ctx, conn, wait, groups) // errors are also recorded in each group
	return HideUnauthorizedTableGroups(ctx, conn, wait, groups)
}

// Filter selects groups. An empty field selects all.
type Filter struct {
	Types, States []string
	// Topic lets coordinators leave out the groups that do not use it. Apache Kafka's and older ones list them all, so
	// ReadersOf still has to choose.
	Topic string
}

// ListGroups asks each broker for its groups, and sorts them by name. leaderlessErr is set if a __consumer_offsets
// partition has no leader, in which case that partition's groups are missing from the list. With err, it returns the
// groups of the brokers that have answered.
func ListGroups(
	ctx context.Context,
	conn *client.Connection,
	filter Filter,
) (groups []Group, leaderlessErr, err error) {
	// This request also fills kgo's topic id cache, which is needed because OffsetFetch responses identify topics by id.
	meta, err := conn.Admin().Metadata(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("listing groups: %w", err)
	}
	for _, p := range meta.Topics[offsetsTopic].Partitions.Sorted() {
		if p.Leader < 0 && leaderlessErr == nil {
			leaderlessErr = client.KafkaErrorf(kerr.CoordinatorNotAvailable,
				"partition %d of %s has no leader, so its groups are not listed; see `strandline cluster status`",
				p.Partition, p.Topic)
		}
	}
	req := kmsg.NewPtrListGroupsRequest()
	req.TypesFilter, req.StatesFilter = filter.Types, filter.States
	if filter.Topic != "" {
		req.UnknownTags.Set(extension.Tag, []byte(filter.Topic))
	}
	groups, err = listedGroups(conn.RequestSharded(ctx, req), filter.States)
	return groups, leaderlessErr, err
}

// listedGroups merges the brokers' answers to ListGroups, and returns the first failure.
func listedGroups(shards []kgo.ResponseShard, states []string) (groups []Group, err error) {
	for _, shard := range shards {
		resp, _ := shard.Resp.(*kmsg.ListGroupsResponse)
		failure := shard.Err
		if failure == nil {
			failure = kerr.ErrorForCode(resp.ErrorCode)
		}
		if failure != nil {
			err = cmp.Or(err, fmt.Errorf("listing groups: %w", failure))
			continue
		}
		for _, g := range resp.Groups {
			// A broker that is too old to filter by state returns all groups.
			if len(states) > 0 && !slices.Contains(states, g.GroupState) {
				continue
			}
			groups = append(groups, Group{
				Group:        g.Group,
				Type:         g.GroupType,
				ProtocolType: g.ProtocolType,
				State:        g.GroupState,
				Coordinator:  Coordinator{shard.Meta.NodeID, shard.Meta.Host, shard.Meta.Port},
				Offsets:      []Offset{},
				knownReader:  len(extension.TagOf(&g.UnknownTags)) > 0,
			})
		}
	}
	slices.SortFunc(groups, func(a, b Group) int { return cmp.Compare(a.Group, b.Group) })
	// While a coordinator moves, two brokers can list a group.
	return slices.CompactFunc(groups, func(a, b Group) bool { return a.Group == b.Group }), err
}
