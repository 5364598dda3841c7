package topics

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/topic"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

// historyPatience is how long a page waits for leaders that are still reading their catalog. Its refreshes go on asking.
const historyPatience = time.Second

// listedGroupsMax is the maximum number of consumer groups shown for each topic in the topic list.
const listedGroupsMax = 2

type listRow struct {
	topic.Summary
	report.TopicTraits
	topic.History
	Records output.OptionalInt
	Sparse  bool               // Records is only an upper bound
	Lag     output.OptionalInt // lag of the group that is furthest behind
	Partial bool               // the lag of some partitions is unknown
	Readers []*consumingGroup  // the groups that are furthest behind
	Others  int                // number of consuming groups not in Readers
}

// Marks returns the labels beside the topic's name, which the filter finds too.
func (l listRow) Marks() (marks []string) {
	if l.Internal {
		marks = append(marks, "internal")
	}
	if l.Protected {
		marks = append(marks, "protected")
	}
	if l.Compacted {
		marks = append(marks, "compacted")
	}
	if l.Bucket {
		marks = append(marks, "bucket")
	}
	if l.Attached != "" {
		marks = append(marks, string(l.Attached))
	}
	if l.Mirror != "" {
		marks = append(marks, "mirror")
	} else if l.ReadOnly {
		marks = append(marks, "read-only")
	}
	return marks
}

var topicTable = page.TableSpec[listRow]{
	Noun: "topic",
	Sort: "name",
	Text: func(t listRow) string { return t.Topic + " " + strings.Join(t.Marks(), " ") },
	Columns: []page.Column[listRow]{
		{Key: "name", Title: "Topic", Compare: func(a, b listRow) int {
			switch {
			case a.Internal == b.Internal:
				return cmp.Compare(a.Topic, b.Topic)
			case a.Internal:
				return 1
			}
			return -1
		}},
		{
			Key: "records", Title: "Records", Number: true,
			Optional: func(t listRow) output.OptionalInt { return t.Records },
		},
		{
			Key: "partitions", Title: "Partitions", Number: true, Wide: true,
			Compare: page.CompareBy(func(t listRow) int { return t.Partitions }),
		},
		{
			Key: "replicas", Title: "Replicas", Number: true, Widest: true,
			Compare: page.CompareBy(func(t listRow) int { return t.ReplicationFactor }),
		},
		{
			Key: "disk", Title: "On disks", Number: true,
			Optional: func(t listRow) output.OptionalInt { return t.LocalBytes },
		},
		{
			Key: "bucket", Title: "In the store", Number: true,
			Optional: func(t listRow) output.OptionalInt { return t.RemoteBytes },
		},
		{
			Key: "oldest", Title: "Oldest", Number: true, Wide: true,
			// A column of numbers shows the largest first, which here is the greatest age.
			Optional: func(t listRow) output.OptionalInt { return output.OptionalInt{N: -t.OldestMs.N, OK: t.OldestMs.OK} },
		},
		{
			Key: "in", Title: "In", Number: true, Widest: true,
			Optional: func(t listRow) output.OptionalInt { return t.In },
		},
		{
			Key: "out", Title: "Out", Number: true, Widest: true,
			Optional: func(t listRow) output.OptionalInt { return t.Out },
		},
		{
			Key: "groups", Title: "Groups", Widest: true,
			Compare: page.CompareBy(func(t listRow) int { return -len(t.Readers) - t.Others }),
		},
		{Key: "lag", Title: "Largest lag", Number: true, Optional: func(t listRow) output.OptionalInt { return t.Lag }},
	},
}

// trafficAndGroups holds topics' traffic and consumer groups. A page still renders if reading them fails.
type trafficAndGroups struct {
	traffic    report.Traffic
	TrafficErr error
	Groups     groupsByTopic
}

// readTrafficAndGroupsDuring calls loadPage and, concurrently, reads the topics' traffic, and the consumer groups of
// one topic, or with "" of all.
func readTrafficAndGroupsDuring(r *http.Request, name string, loadPage func()) (a trafficAndGroups) {
	var parts sync.WaitGroup
	parts.Go(func() { a.traffic, a.TrafficErr = topic.FetchTraffic(r.Context(), visit.Client(r)) })
	parts.Go(func() { a.Groups = readGroups(r, name) })
	loadPage()
	parts.Wait()
	return a
}

// missingData lists what a page could not load, for the warnings that it shows.
type missingData struct {
	Stale      bool
	Unanswered []report.UnansweredBroker
	Parts      []pageLoadFailure
}

// Live reports whether the page refreshes itself. After an ACL denial it does not, to spare the audit log.
func (m missingData) Live() bool {
	return !slices.ContainsFunc(m.Parts, func(p pageLoadFailure) bool { return client.IsAuthorizationError(p.Err) })
}

type pageLoadFailure struct {
	What string
	Err  error
}

func (m *missingData) add(what string, err error) {
	if err == nil {
		return
	}
	if n := len(m.Parts); n > 0 && m.Parts[n-1].Err.Error() == err.Error() {
		m.Parts[n-1].What += " and " + what
		return
	}
	m.Parts = append(m.Parts, pageLoadFailure{what, err})
}

func serveList(w http.ResponseWriter, r *http.Request) {
	var l topic.Listing
	var err error
	c := visit.Client(r)
	var traits map[string]report.TopicTraits
	var counts map[string]report.RecordCount
	var traitsErr, countsErr error
	var histories topic.Histories
	var parts sync.WaitGroup
	parts.Go(func() { histories = topic.FetchHistories(r.Context(), visit.Client(r), "", historyPatience) })
	parts.Go(func() { traits, traitsErr = topic.FetchTraits(r.Context(), visit.Client(r), "") })
	parts.Go(func() { counts, countsErr = topic.FetchRecordCounts(r.Context(), visit.Client(r)) })
	a := readTrafficAndGroupsDuring(r, "", func() { l, err = topic.List(r.Context(), c, true) })
	parts.Wait()
	if err != nil {
		page.RenderError(w, r, page.Topics, err)
		return
	}
	if a.TrafficErr == nil {
		l.SetTraffic(a.traffic)
	}
	missing := missingData{Stale: c.Stale, Unanswered: l.Unanswered}
	missing.add("sizes", cmp.Or(l.LocalErr, l.RemoteErr))
	missing.add("traffic", a.TrafficErr)
	missing.add("counts of records", countsErr)
	missing.add("kinds of topics", traitsErr)
	missing.add("some groups", a.Groups.Err)
	rows := make([]listRow, len(l.Topics))
	for i, t := range l.Topics {
		readers := a.Groups.readers[t.Topic]
		slices.SortStableFunc(readers, func(a, b *consumingGroup) int { return cmp.Compare(b.Lag.N, a.Lag.N) })
		shown := min(len(readers), listedGroupsMax)
		count, counted := counts[t.Topic]
		rows[i] = listRow{
			TopicTraits: traits[t.Topic],
			History:     histories.Of(t.Topic),
			Records:     output.OptionalInt{N: int64(count.Offsets), OK: counted},
			Sparse:      count.Sparse && count.Offsets > 0,
			Summary:     t,
			Readers:     readers[:shown],
			Others:      len(readers) - shown,
		}
		for _, g := range readers {
			rows[i].Lag, rows[i].Partial = maxKnown(rows[i].Lag, g.Lag), rows[i].Partial || g.Partial
		}
	}
	render(w, r, "list.html", "Topics", nil, map[string]any{
		"Table":    page.BuildTable(r, rows, topicTable),
		"Gaps":     missing,
		"ReadOnly": visit.FromRequest(r).ReadOnly,
	})
}
