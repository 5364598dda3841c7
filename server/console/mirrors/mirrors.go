// Package mirrors is the console's page of mirrors: the lag of their topics, and the groups that can move.
package mirrors

import (
	"embed"
	"fmt"
	"html/template"
	"net/http"
	"slices"
	"strings"

	ops "strandline/admin/mirror"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/broker/mirror"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

//go:embed *.html
var files embed.FS

var views = page.NewViews(files, template.FuncMap{
	"known":        output.IntUnlessNegative,
	"lagTime":      ops.LagTimeText,
	"skipped":      ops.SkippedText,
	"advice":       ops.GroupAdvice,
	"settings":     ops.Settings,
	"sum":          ops.Sum,
	"detachedText": func() string { return ops.DetachedText },
})

// Routes registers the page.
func Routes(mux *http.ServeMux) { mux.HandleFunc("GET "+page.Mirrors.Path, serveMirrors) }

// shownFindingsMax is how many problems mirrors.html shows.
const shownFindingsMax = 10

var statesByUrgency = []mirror.TopicState{
	mirror.TopicStopped, mirror.TopicWaiting, mirror.TopicDetached, mirror.TopicCopying, mirror.TopicCaughtUp,
	mirror.TopicDeleted,
}

var topicListing = page.TableSpec[mirror.TopicStatus]{
	Noun: "topic",
	Sort: "state",
	Text: func(t mirror.TopicStatus) string { return t.Name },
	Columns: []page.Column[mirror.TopicStatus]{
		{Key: "name", Title: "Topic", Compare: page.CompareBy(func(t mirror.TopicStatus) string { return t.Name })},
		{
			Key: "state", Title: "State",
			Compare: page.CompareBy(func(t mirror.TopicStatus) int { return slices.Index(statesByUrgency, t.State) }),
		},
		{Title: "Partitions", Number: true, Wide: true},
		{
			Key: "lag", Title: "Records behind", Number: true, Wide: true,
			Optional: func(t mirror.TopicStatus) output.OptionalInt { return output.IntUnlessNegative(t.Lag) },
		},
		{
			Key: "time", Title: "Time behind", Number: true,
			Compare: page.CompareBy(func(t mirror.TopicStatus) float64 { return t.LagSeconds }),
		},
	},
}

var groupListing = page.TableSpec[mirror.GroupStatus]{
	Noun:   "group",
	Prefix: "group-",
	Sort:   "name",
	Text:   func(g mirror.GroupStatus) string { return g.Name },
	Columns: []page.Column[mirror.GroupStatus]{
		{Key: "name", Title: "Group", Compare: page.CompareBy(func(g mirror.GroupStatus) string { return g.Name })},
		{
			Key: "state", Title: "Offsets",
			Compare: page.CompareBy(func(g mirror.GroupStatus) mirror.GroupState { return g.State }),
		},
		{Title: "Note"},
		{Title: "Partitions", Number: true, Wide: true},
	},
}

type view struct {
	report.Mirrors
	Shown  *mirror.Status // the mirror that the URL names, else the first; nil if there is none
	Topics page.Table[mirror.TopicStatus]
	Groups page.Table[mirror.GroupStatus]
	Stale  bool
	Visit  visit.Visit
}

// ReasonOf returns why a topic waits or has stopped, unless a problem at the top of the page says so already.
func (v view) ReasonOf(t mirror.TopicStatus) string {
	for _, p := range v.Shown.Problems[:min(len(v.Shown.Problems), shownFindingsMax)] {
		if strings.HasSuffix(p.Text, t.Reason) && t.State == mirror.TopicWaiting {
			return ""
		}
	}
	return t.Reason
}

func serveMirrors(w http.ResponseWriter, r *http.Request) {
	c := visit.Client(r)
	status, err := ops.Status(r.Context(), c, "", "")
	if err != nil {
		page.RenderError(w, r, page.Cluster, err)
		return
	}
	v := view{Mirrors: status, Stale: c.Stale, Visit: visit.FromRequest(r)}
	name := r.URL.Query().Get("name")
	named := slices.IndexFunc(status.Mirrors, func(m mirror.Status) bool { return m.Name == name })
	if name != "" && named < 0 {
		unknown := fmt.Errorf("there is no mirror %s", output.SafeName(name))
		page.RenderError(w, r, page.Mirrors, &page.StatusError{Status: http.StatusNotFound, Err: unknown})
		return
	}
	if len(status.Mirrors) > 0 {
		v.Shown = &status.Mirrors[max(named, 0)]
		v.Topics, v.Groups = page.BuildTable(r, v.Shown.Topics, topicListing),
			page.BuildTable(r, v.Shown.Groups, groupListing)
	}
	views.Render(w, r, "mirrors.html", page.View{Title: "Mirrors", Section: page.Mirrors, Data: v})
}
