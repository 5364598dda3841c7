package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
)

// offsetsTopic keeps the groups. The leaders of its partitions are the coordinators.
const offsetsTopic = "__consumer_offsets"

// ListWithLag returns the groups that the user may see, sorted by name, with their lag and
// members. wait bounds each of its three steps. An error means that groups may be
// missing.
func ListWithLag(ctx context.Context, conn *client.Connection, wait time.Duration) ([]Group, error) {
	listing, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	groups, leaderless, err := ListGroups(listing, conn, nil, nil)
	_ = AddLag(ctx, conn, wait, groups) // errors are also recorded in each group
	groups, doubt := HideUnauthorizedTableGroups(ctx, conn, wait, groups)
	return groups, cmp.Or(noResponseError(err, "a coordinator"), leaderless, doubt)
}

// ListGroups asks each broker for its groups. leaderlessErr is set if a __consumer_offsets partition has no leader, in
// which case that partition's groups are missing from the list.
func ListGroups(
	ctx context.Context, conn *client.Connection, types, states []string,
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
	coordinators := map[int32]Coordinator{}
	for _, b := range meta.Brokers {
		coordinators[b.NodeID] = Coordinator{Host: b.Host, Port: b.Port}
	}
	listed, err := conn.Admin().ListGroupsByType(ctx, types, states...)
	if err != nil {
		err = fmt.Errorf("listing groups: %w", client.FirstBrokerError(err))
	}
	for _, g := range listed.Sorted() {
		// A broker that is too old to filter by state returns all groups.
		if len(states) == 0 || slices.Contains(states, g.State) {
			at := coordinators[g.Coordinator]
			at.ID = g.Coordinator
			groups = append(groups, Group{
				Group:        g.Group,
				Type:         g.GroupType,
				ProtocolType: g.ProtocolType,
				State:        g.State,
				Coordinator:  at,
				Offsets:      []Offset{},
			})
		}
	}
	return groups, leaderlessErr, err
}
