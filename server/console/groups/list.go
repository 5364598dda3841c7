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

// agesTimeout is how long a page waits for the ages of groups' oldest unread records.
const detailWait = 1500 * time.Millisecond

// growthWindow is how recent a partition's last record must be for its lag to count as growing.
const growthWindow = 5 * time.Minute

// groupSummary is a group with the totals that the group list and the group's page show.
type summary struct {
	*group.Group
	Topics      []string
	MemberCount output.Known
	abandoned   bool // see group.Abandoned
}

// Stalled reports whether the group has no members and a growing lag. A lag that is known to
// hold only transaction markers does not count.
func (s *summary) Stalled() bool {
	age := s.Age()
	return s.abandoned && (!age.Ms.OK || age.Ms.N > 0)
}

func summarize(g *group.Group) *summary {
	s := &summary{Group: g, MemberCount: output.Known{N: int64(len(g.Members)), OK: g.Members != nil || g.State == "Empty"}}
	for _, o := range g.Offsets {
		s.Topics = append(s.Topics, o.Topic)
	}
	s.Topics = slices.Compact(s.Topics)
	return s
}

func (s *summary) Name() string { return s.Group.Group }

// AgeErr returns one reason why the age of an unread record is unknown, or nil.
func (s *summary) AgeErr() error {
	for _, o := range s.Offsets {
		if o.Unread.Err != nil {
			return client.TopicError(o.Topic, o.Unread.Err)
		}
	}
	return nil
}

var groupListing = page.Listing[*summary]{
	Noun: "group", Sort: "name",
	Text: func(s *summary) string { return s.Name() + " " + s.ShownState() + " " + strings.Join(s.Topics, " ") },
	Columns: []page.Column[*summary]{
		{Key: "name", Title: "Group", Compare: page.By((*summary).Name)},
		{Key: "state", Title: "State", Compare: page.By((*summary).ShownState)},
		{Key: "type", Title: "Protocol", Wide: true, Compare: page.By(func(s *summary) string { return s.Type })},
		{Title: "Topics", Wide: true},
		{Title: "Members", Number: true, Wide: true},
		{Key: "lag", Title: "Lag", Number: true, Compare: page.By(func(s *summary) int64 { return known(s.Lag()) })},
		{Title: "Behind", Number: true},
	},
}

type listView struct {
	Table   page.Table[*summary]
	Missing error // why the list of groups may be incomplete

	Stable, Rebalancing, Empty, Tables int
	Lag                                int64
	Unknown                            []*summary // groups whose lag is unknown in whole or in part
	Stalled                            []*summary // groups with no members and a growing lag, the largest lag first
	Partial                            []*summary // groups whose lag leaves out partitions without a commit
}

func list(w http.ResponseWriter, r *http.Request) {
	var v listView
	c := visit.Client(r)
	c.Timeout = 3*group.PageWait + 2*detailWait
	err := c.WithConn(r.Context(), func(ctx context.Context, conn *client.Connection) error {
		groups, missing := group.Survey(ctx, conn, group.PageWait)
		abandoned := group.Abandoned(ctx, conn, detailWait, groups, time.Now().Add(-growthWindow))
		var rows []*summary
		for i := range groups {
			rows = append(rows, summarize(&groups[i]))
			rows[i].abandoned = abandoned[rows[i].Name()]
			v.count(rows[i])
		}
		v.Table, v.Missing = page.List(r, rows, groupListing), missing
		addAges(ctx, conn, slices.Concat(v.Table.Rows, v.Stalled))
		v.Stalled = slices.DeleteFunc(v.Stalled, func(s *summary) bool { return !s.Stalled() })
		slices.SortStableFunc(v.Stalled, page.By(func(s *summary) int64 { return -s.TotalLag }))
		return nil
	})
	if err != nil {
		page.Fail(w, r, page.Groups, err)
		return
	}
	views.Render(w, r, "list.html", page.View{Title: "Groups", Section: page.Groups, Data: v})
}

func (v *listView) count(s *summary) {
	switch tone := page.GroupTone(s.State); {
	case s.Table() != "":
		v.Tables++
	case tone == "ok":
		v.Stable++
	case tone == "warn":
		v.Rebalancing++
	default:
		v.Empty++
	}
	if v.Lag += s.TotalLag; s.LagProblem() != "" {
		v.Unknown = append(v.Unknown, s)
	}
	if s.abandoned {
		v.Stalled = append(v.Stalled, s)
	}
	if s.LeftOut() != "" {
		v.Partial = append(v.Partial, s)
	}
}

// addAges reads the age of the oldest unread records for rows. That is too slow for all groups.
func addAges(ctx context.Context, conn *client.Connection, rows []*summary) {
	var shown []group.Group
	for _, s := range rows {
		shown = append(shown, *s.Group)
	}
	group.AddAges(ctx, conn, detailWait, shown) // the copied groups share their Offsets with rows, so rows get the ages
}
