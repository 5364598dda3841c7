package groups

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"strandline/admin/client"
	"strandline/admin/group"
	"strandline/admin/output"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

// unreadAgeTimeout is how long a page waits for the ages of groups' oldest unread records.
const unreadAgeTimeout = 1500 * time.Millisecond

// lagGrowthWindow is how recent a partition's last record must be for its lag to count as growing.
const lagGrowthWindow = 5 * time.Minute

// groupSummary is a group with the totals that the group list and the group's page show.
type groupSummary struct {
	*group.Group
	Topics      []string
	MemberCount output.OptionalInt
	abandoned   bool // see group.FindAbandoned
}

// Stalled reports whether the group has no members and a growing lag. A lag that is known to
// hold only transaction markers does not count.
func (s *groupSummary) Stalled() bool {
	age := s.Age()
	return s.abandoned && (!age.Ms.OK || age.Ms.N > 0)
}

func summarize(g *group.Group) *groupSummary {
	s := &groupSummary{
		Group:       g,
		MemberCount: output.OptionalInt{N: int64(len(g.Members)), OK: g.Members != nil || g.State == "Empty"},
	}
	for _, o := range g.Offsets {
		s.Topics = append(s.Topics, o.Topic)
	}
	s.Topics = slices.Compact(s.Topics)
	return s
}

func (s *groupSummary) Name() string { return s.Group.Group }

var groupListing = page.TableSpec[*groupSummary]{
	Noun: "group", Sort: "name",
	Text: func(s *groupSummary) string {
		return s.Name() + " " + s.ShownState() + " " + strings.Join(s.Topics, " ")
	},
	Columns: []page.Column[*groupSummary]{
		{Key: "name", Title: "Group", Compare: page.CompareBy((*groupSummary).Name)},
		{Key: "state", Title: "State", Compare: page.CompareBy((*groupSummary).ShownState)},
		{
			Key: "type", Title: "Protocol", Wide: true,
			Compare: page.CompareBy(func(s *groupSummary) string { return s.Type }),
		},
		{Title: "Topics", Wide: true},
		{Title: "Members", Number: true, Wide: true},
		{
			Key: "lag", Title: "Lag", Number: true,
			Optional: (*groupSummary).Lag,
		},
		{Title: "Behind", Number: true},
		{
			Key: "rebalances", Title: "Rebalances", Number: true, Wide: true,
			Optional: (*groupSummary).RebalanceCount,
		},
	},
}

type listView struct {
	Table   page.Table[*groupSummary]
	Missing error // why the list of groups may be incomplete

	Stable, Rebalancing, Empty, Tables int
	Lag                                int64
	Unknown                            []*groupSummary // groups whose lag is unknown in whole or in part
	Stalled                            []*groupSummary // groups with no members and a growing lag, the largest lag first
	Partial                            []*groupSummary // groups whose lag leaves out partitions without a commit
}

// Live reports whether the page refreshes itself. After an ACL denial it does not, to spare the audit log.
func (v listView) Live() bool { return !client.IsAuthorizationError(v.Missing) }

func serveList(w http.ResponseWriter, r *http.Request) {
	var v listView
	c := visit.Client(r)
	c.Timeout = 4*group.ConsoleStepTimeout + 2*unreadAgeTimeout
	err := c.WithConn(r.Context(), func(ctx context.Context, conn *client.Connection) error {
		groups, missing := group.ListWithLag(ctx, conn, group.ConsoleStepTimeout)
		group.AddRebalances(ctx, conn, group.ConsoleStepTimeout, groups)
		abandoned := group.FindAbandoned(ctx, conn, unreadAgeTimeout, groups, time.Now().Add(-lagGrowthWindow))
		var rows []*groupSummary
		for i := range groups {
			rows = append(rows, summarize(&groups[i]))
			rows[i].abandoned = abandoned[rows[i].Name()]
			v.addToTotals(rows[i])
		}
		v.Table, v.Missing = page.BuildTable(r, rows, groupListing), missing
		addOldestUnreadAges(ctx, conn, slices.Concat(v.Table.Rows, v.Stalled))
		v.Stalled = slices.DeleteFunc(v.Stalled, func(s *groupSummary) bool { return !s.Stalled() })
		slices.SortStableFunc(v.Stalled, page.CompareBy(func(s *groupSummary) int64 { return -s.TotalLag }))
		return nil
	})
	if err != nil {
		page.RenderError(w, r, page.Groups, err)
		return
	}
	views.Render(w, r, "list.html", page.View{Title: "Groups", Section: page.Groups, Data: v})
}

func (v *listView) addToTotals(s *groupSummary) {
	switch tone := page.GroupStateClass(s.State); {
	case s.Table() != "":
		v.Tables++
	case tone == "ok":
		v.Stable++
	case tone == "warn":
		v.Rebalancing++
	default:
		v.Empty++
	}
	v.Lag += s.TotalLag
	if s.LagProblem() != "" {
		v.Unknown = append(v.Unknown, s)
	}
	if s.abandoned {
		v.Stalled = append(v.Stalled, s)
	}
	if s.LeftOut() != "" {
		v.Partial = append(v.Partial, s)
	}
}

// addOldestUnreadAges looks up the age of the oldest unread record, only for the groups in rows because the lookup is
// slow.
func addOldestUnreadAges(ctx context.Context, conn *client.Connection, rows []*groupSummary) {
	var shown []group.Group
	for _, s := range rows {
		shown = append(shown, *s.Group)
	}
	// the copied groups share their Offsets with rows, so rows get the ages
	group.AddTimeLag(ctx, conn, unreadAgeTimeout, shown)
}
