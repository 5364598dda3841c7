package group

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/internal/textfile"
)

// groupsPerRebalancesRequest keeps a request well below the number of parameters that a URL may have.
const groupsPerRebalancesRequest = 1000

var (
	errNoRebalanceHistory = errors.New("its coordinator keeps no history of rebalances")
	errRebalancesWithheld = errors.New("you may not describe the group, or its coordinator has just changed")
)

// AddRebalances asks the coordinators for the recent rebalances of the groups. It sets either Rebalances or
// RebalancesErr in each group, and gives up after wait.
func AddRebalances(ctx context.Context, conn *client.Connection, wait time.Duration, groups []Group) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	byCoordinator := map[int32][]*Group{}
	for i, g := range groups {
		byCoordinator[g.Coordinator.ID] = append(byCoordinator[g.Coordinator.ID], &groups[i])
	}
	var asking sync.WaitGroup
	for coordinator, groups := range byCoordinator {
		asking.Go(func() {
			for some := range slices.Chunk(groups, groupsPerRebalancesRequest) {
				fetchRebalances(ctx, conn, coordinator, some)
			}
		})
	}
	asking.Wait()
}

func fetchRebalances(ctx context.Context, conn *client.Connection, coordinator int32, groups []*Group) {
	query := url.Values{}
	for _, g := range groups {
		query.Add("group", g.Group)
	}
	var response []*report.GroupRebalances
	err := conn.GetBrokerStatus(ctx, coordinator, report.GroupRebalancesPath+"?"+query.Encode(), &response)
	for i, g := range groups {
		switch {
		case errors.Is(err, client.ErrStatusUnsupported):
			g.RebalancesErr = errNoRebalanceHistory
		case err != nil:
			g.RebalancesErr = noResponseError(err, "its coordinator")
		case i >= len(response) || response[i] == nil:
			g.RebalancesErr = errRebalancesWithheld
		default:
			g.Rebalances = response[i]
		}
	}
}

// RebalanceCount returns the number of the group's recent rebalances, if it is known.
func (g *Group) RebalanceCount() output.OptionalInt {
	if g.Rebalances == nil {
		return output.OptionalInt{}
	}
	return output.IntOf(g.Rebalances.Count)
}

// RebalancesText formats the number of recent rebalances and the time that it covers.
func RebalancesText(r *report.GroupRebalances) string {
	return fmt.Sprintf("%d in the last %s", r.Count, AgeText(r.WindowMs))
}

// CauseText formats the cause of a rebalance as one line of printable text.
func CauseText(c *report.RebalanceCause) string {
	text := AgeText(c.AgeMs) + " ago: " + output.SafeName(c.Reason)
	if c.ClientReason != "" {
		text += ", saying " + textfile.Quote(c.ClientReason)
	}
	if c.MemberID != "" {
		text += fmt.Sprintf("; client %s, host %s, member %s",
			output.OrDash(output.SafeName(c.ClientID)), output.SafeName(c.Host), output.SafeName(c.MemberID))
	}
	return text
}

// AgeText formats an age in whole seconds, and at least one.
func AgeText(ms int64) string { return units.Millis(max(ms-ms%1000, 1000)) }
