package groups

import (
	"cmp"
	"context"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

var errNoName = usage.Errorf("want a group name that is not empty")

var offsetListing = page.TableSpec[group.Offset]{
	Noun: "partition", Sort: "topic",
	Text: func(o group.Offset) string {
		if o.ClientID == nil {
			return o.Topic
		}
		return o.Topic + " " + *o.ClientID
	},
	Columns: []page.Column[group.Offset]{
		{Key: "topic", Title: "Topic", Compare: byPartition},
		{Title: "Partition", Number: true},
		{Title: "Committed", Number: true, Wide: true},
		{Title: "Log end", Number: true, Wide: true},
		{
			Key: "lag", Title: "Lag", Number: true,
			Optional: func(o group.Offset) output.OptionalInt { return o.Lag },
		},
		{
			Key: "age", Title: "Behind", Number: true,
			Optional: func(o group.Offset) output.OptionalInt { return o.Unread.AgeMs },
		},
		{Title: "Read by", Wide: true},
	},
}

// groupListings returns the partition table and the member table of a group's page. For a share group, they show each
// partition's delivery state instead of its consumer, and each member's acquired records instead of its lag.
func groupListings(g *group.Group) (page.TableSpec[group.Offset], page.TableSpec[member]) {
	offsets, members := offsetListing, memberListing
	if g.Table() != "" {
		offsets.Columns = offsets.Columns[:6]
	}
	if g.IsShare() {
		offsets.Columns, members.Columns = slices.Clone(offsets.Columns[:6]), slices.Clone(members.Columns)
		offsets.Columns[2].Title = "Start"
		offsets.Columns[5].Title = "Oldest"
		members.Columns[3].Title = "Held"
		for _, title := range []string{"Held", "Retries", "Dead letters"} {
			offsets.Columns = append(offsets.Columns, page.Column[group.Offset]{Title: title, Number: true, Wide: true})
		}
	}
	return offsets, members
}

func byPartition(a, b group.Offset) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// member is a row of a group's member table. For a share group, Lag is the number of records that the member has
// acquired.
type member struct {
	group.Member
	Lag    output.OptionalInt
	Moving bool // the member has yet to reach its target assignment
}

var memberListing = page.TableSpec[member]{
	Noun:   "member",
	Sort:   "client",
	Prefix: "m",
	Text:   func(m member) string { return m.ClientID + " " + m.MemberID + " " + m.Host },
	Columns: []page.Column[member]{
		{Key: "client", Title: "Client", Compare: page.CompareBy(func(m member) string { return m.ClientID })},
		{Key: "host", Title: "Host", Wide: true, Compare: page.CompareBy(func(m member) string { return m.Host })},
		{Title: "Assignment"},
		{
			Key: "lag", Title: "Lag", Number: true,
			Optional: func(m member) output.OptionalInt { return m.Lag },
		},
	},
}

func membersOf(g *group.Group) (members []member) {
	lag := map[string]output.OptionalInt{}
	for _, o := range g.Offsets {
		if o.MemberID != nil && o.Lag.OK {
			lag[*o.MemberID] = output.IntOf(lag[*o.MemberID].N + max(o.Lag.N, 0))
		}
	}
	for _, m := range g.Members {
		if g.IsShare() {
			members = append(members, member{Member: m, Lag: g.RecordsHeldBy(m.MemberID)})
			continue
		}
		members = append(members, member{
			m, lag[m.MemberID], m.Epoch != nil && !reflect.DeepEqual(m.Assignment, m.TargetAssignment),
		})
	}
	return members
}

type groupView struct {
	Group      *groupSummary
	Partitions page.Table[group.Offset]
	Members    page.Table[member]
	Deleted    int64 // number of offsets deleted before the group read them
	AgesMax    int
	ReadOnly   bool
	Command    string
}

// describeVisible describes a group. The group of a table whose topic is hidden from the user is not found.
func describeVisible(ctx context.Context, conn *client.Connection, name string) (group.Group, error) {
	g, err := group.Describe(ctx, conn, group.ConsoleStepTimeout, name)
	if err != nil {
		return g, err
	}
	if left, err := group.HideUnauthorizedTableGroups(ctx, conn, unreadAgeTimeout, []group.Group{g}); len(left) == 0 {
		return g, cmp.Or(err, client.GroupError(name, kerr.GroupIDNotFound, ""))
	}
	return g, nil
}

func serveGroup(w http.ResponseWriter, r *http.Request) {
	name := r.FormValue("name")
	if name == "" {
		page.RenderError(w, r, page.Groups, errNoName)
		return
	}
	var g group.Group
	var abandoned map[string]bool
	err := visit.Client(r).WithGroupCoordinator(r.Context(), name,
		func(ctx context.Context, conn *client.Connection) (err error) {
			if g, err = describeVisible(ctx, conn, name); err == nil {
				group.AddTimeLag(ctx, conn, unreadAgeTimeout, []group.Group{g})
				group.AddOpenTransactions(ctx, conn, unreadAgeTimeout, []group.Group{g})
				abandoned = group.FindAbandoned(ctx, conn, unreadAgeTimeout, []group.Group{g}, time.Now().Add(-lagGrowthWindow))
			}
			return err
		})
	if err != nil {
		page.RenderError(w, r, page.Groups, err)
		return
	}
	offsets, members := groupListings(&g)
	v := groupView{
		Group:      summarize(&g),
		Partitions: page.BuildTable(r, g.Offsets, offsets),
		Members:    page.BuildTable(r, membersOf(&g), members),
		AgesMax:    group.MaxAgeProbes,
		ReadOnly:   visit.FromRequest(r).ReadOnly,
		Command:    groupCommand(r, "describe", name, "--members", "--offsets"),
	}
	v.Group.abandoned = abandoned[name]
	for _, o := range g.Offsets {
		v.Deleted += o.Unread.Deleted
	}
	views.Render(w, r, "group.html", page.View{Title: output.SafeName(name), Section: page.Groups, Data: v})
}
