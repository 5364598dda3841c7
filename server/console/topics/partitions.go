package topics

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/topic"
	"strandline/metadata/config"
	"strandline/server/console/page"
	"strandline/server/console/schemas"
	"strandline/server/console/visit"
)

const (
	// compactViewPartitionsMax is the most partitions that a page shows without a filter and a bar chart.
	compactViewPartitionsMax = 12
	// detailedGroupsMax is the maximum number of consumer groups shown in a partition's details.
	detailedGroupsMax = 10
)

type partitionRow struct {
	report.PartitionState
	Topic     string
	Strip     offsetChart
	Records   int64 // size of the offset range; compaction and transaction markers make it an upper bound
	Lag       output.OptionalInt
	Positions []groupPosition // committed offsets of the groups that are furthest behind
	Trouble   string          // "offline", "unreported", "under-replicated" or empty
	// Compactions holds messages about the partition's next compaction step and any compaction problems.
	Compactions []string
}

var partitionTable = page.TableSpec[partitionRow]{
	Noun: "partition",
	Sort: "partition",
	Text: func(p partitionRow) string { return strconv.Itoa(int(p.Partition)) + " " + p.Trouble },
	Columns: []page.Column[partitionRow]{
		{Key: "partition", Title: "#", Compare: page.CompareBy(func(p partitionRow) int32 { return p.Partition })},
		{Title: "Log start to log end"},
		{
			Key: "offsets", Title: "Offsets", Number: true, Wide: true,
			Compare: page.CompareBy(func(p partitionRow) int64 { return p.Records }),
		},
		{
			Key: "disk", Title: "On disk", Number: true, Wide: true,
			Compare: page.CompareBy(func(p partitionRow) int64 { return p.LocalBytes }),
		},
		{
			Key: "bucket", Title: "In the store", Number: true, Wide: true,
			Compare: page.CompareBy(func(p partitionRow) int64 { return p.RemoteBytes }),
		},
		{
			Key: "lag", Title: "Largest lag", Number: true, Wide: true,
			Optional: func(p partitionRow) output.OptionalInt { return p.Lag },
		},
		{
			Key: "leader", Title: "Leader", Number: true, Wide: true,
			Compare: page.CompareBy(func(p partitionRow) int32 { return int32(p.Leader) }),
		},
	},
}

var groupTable = page.TableSpec[*consumingGroup]{
	Noun:    "group",
	Prefix:  "group-",
	Sort:    "name",
	PerPage: 10,
	Text:    func(g *consumingGroup) string { return g.Group },
	Columns: []page.Column[*consumingGroup]{
		{Title: "Mark"},
		{Key: "name", Title: "Group", Compare: page.CompareBy(func(g *consumingGroup) string { return g.Group })},
		{
			Key: "state", Title: "State", Wide: true,
			Compare: page.CompareBy(func(g *consumingGroup) string { return g.State }),
		},
		{
			Key: "partitions", Title: "Partitions", Number: true, Wide: true,
			Compare: page.CompareBy(func(g *consumingGroup) int { return len(g.Offsets) }),
		},
		{Key: "lag", Title: "Lag", Number: true, Optional: func(g *consumingGroup) output.OptionalInt { return g.Lag }},
	},
}

// topicView is the data of a topic's Partitions tab. Err is set if only its consumer groups could be loaded.
type topicView struct {
	heading
	Gaps       missingData
	Err        error
	Tiered     bool
	History    topic.History
	Skipped    string // the gaps that a mirror has left
	WritePath  string // "" if the configs cannot be read
	Schemas    []schemas.TopicSchema
	SchemasErr error
	Iceberg    []*consumingGroup // the groups of the topic's Iceberg tables
	Rate       *report.Rate
	Total      struct{ Records, Local, Remote int64 }
	Troubles   map[string]int // partitions by their Trouble
	Sparing    int            // partitions that keep expired records for a day
	Holds      report.Holds
	Held       []page.HeldUpload
	Attachment page.Attachment // its Mode is "" unless the topic is attached
	Legend     []legendEntry
	Skyline    *partitionBarChart
	Table      page.Table[partitionRow]
	Readers    page.Table[*consumingGroup]
}

func servePartitions(w http.ResponseWriter, r *http.Request, h heading) {
	h.Tab = "partitions"
	v, c := topicView{heading: h}, visit.Client(r)
	var status report.Topic
	var facts sync.WaitGroup
	brief, cancel := context.WithTimeout(r.Context(), group.ConsoleStepTimeout)
	defer cancel()
	facts.Go(func() { v.Schemas, v.SchemasErr = schemas.OfTopic(r.WithContext(brief), h.Name) })
	facts.Go(func() {
		v.History = topic.FetchHistories(r.Context(), visit.Client(r), h.Name, historyPatience).Of(h.Name)
	})
	a := readTrafficAndGroupsDuring(r, h.Name, func() { status, v.Err = topic.Status(r.Context(), c, h.Name) })
	facts.Wait()
	v.Holds = status.Holds
	v.Skipped = status.Gaps.String()
	err := v.Err
	if client.IsAuthorizationError(err) { // the status response needs a right on the cluster too
		_, err = c.FindTopic(r.Context(), h.Name)
	}
	if err != nil {
		page.RenderError(w, r, page.Topics, err)
		return
	}
	v.WritePath = topicWritePathConfig(r, h.Name, status, v.Err != nil)
	v.Gaps, v.Tiered = missingData{Stale: c.Stale, Unanswered: status.Unanswered}, status.Tiered
	if v.Err == nil {
		v.Gaps.add("traffic", a.TrafficErr)
		v.Gaps.Unanswered = topic.MergeUnansweredBrokers(status.Unanswered, a.traffic)
	}
	v.Gaps.add("some groups", a.Groups.Err)
	if a.TrafficErr == nil {
		v.Rate = new(a.traffic.Topics[status.ID])
	}
	readers := a.Groups.readers[h.Name]
	v.Iceberg = slices.DeleteFunc(slices.Clone(readers), func(g *consumingGroup) bool { return !g.Table })
	rows := partitionRows(status, readers)
	v.Table, v.Readers = page.BuildTable(r, rows, partitionTable), page.BuildTable(r, readers, groupTable)
	v.summarize(rows)
	render(w, r, "partitions.html", h.Name, nil, v)
}

// topicWritePathConfig returns the topic's write.path. It sends DescribeConfigs only if the topic's status is
// unavailable: a page with a status refreshes itself, and every denied request would add a line to the audit log.
func topicWritePathConfig(r *http.Request, name string, status report.Topic, statusUnavailable bool) string {
	if statusUnavailable {
		settings, _ := topic.ReadSettings(r.Context(), visit.Client(r), name) // the Configs tab reports this error
		if i := slices.IndexFunc(settings, func(c kadm.Config) bool { return c.Key == config.WritePathKey }); i >= 0 {
			return settings[i].MaybeValue()
		}
	}
	if len(status.Retention) == 0 { // the user may not describe the configs
		return ""
	}
	if i := slices.IndexFunc(status.Overrides, func(c report.ConfigSource) bool {
		return c.Key == config.WritePathKey
	}); i >= 0 {
		return status.Overrides[i].Value
	}
	return config.WritePathDirect
}

func partitionRows(t report.Topic, readers []*consumingGroup) []partitionRow {
	positions := map[int32][]groupPosition{}
	for _, g := range readers {
		for _, o := range g.Offsets {
			positions[o.Partition] = append(positions[o.Partition], groupPosition{g, o.Committed.N, o.Lag})
		}
	}
	uploads := t.Tiered && !slices.ContainsFunc(t.Overrides, func(c report.ConfigSource) bool {
		return c.Key == "remote.log.copy.disable" && c.Value == "true"
	})
	rows := make([]partitionRow, len(t.Partitions))
	for i, p := range t.Partitions {
		at := positions[p.Partition]
		row := partitionRow{
			PartitionState: p,
			Topic:          t.Topic,
			Strip:          newOffsetChart(p, t.Tiered, uploads && p.Attachment == nil, at),
		}
		row.Records, row.Positions = row.Strip.End-row.Strip.Start, at[:min(len(at), detailedGroupsMax)]
		for _, g := range at {
			row.Lag = maxKnown(row.Lag, g.Behind)
		}
		switch {
		case p.Leader < 0:
			row.Trouble = "offline"
		case p.Offline != "":
			row.Trouble = "unreported"
		case len(p.ISR) < len(p.Replicas):
			row.Trouble = "under-replicated"
		}
		if c := p.TierCompaction; c != nil {
			row.Compactions = append([]string{output.NextCompactionStepText(c)}, output.CompactionWarnings(c)...)
		} else if p.Compaction != "" {
			row.Compactions = []string{p.Compaction}
		}
		rows[i] = row
	}
	return rows
}

// summarize computes the totals over all partitions, and the legend for the rows that their charts use.
func (v *topicView) summarize(rows []partitionRow) {
	v.Troubles = map[string]int{}
	lanes := map[string]bool{}
	for _, p := range rows {
		v.Total.Records += p.Records
		v.Total.Remote += p.RemoteBytes
		for _, replica := range p.Copies {
			v.Total.Local += replica.LocalBytes
		}
		if p.Trouble != "" {
			v.Troubles[p.Trouble]++
		}
		if p.SparesExpired {
			v.Sparing++
		}
		if t := p.OpenTransaction; t != nil && t.HeldSegments > 0 {
			v.Held = append(v.Held, page.HeldUpload{Topic: p.Topic, Partition: p.Partition, OpenTransaction: t})
		}
		if p.Attachment != nil {
			v.Attachment.Add(p.Partition, p.Attachment)
		}
		for _, l := range p.Strip.Lanes {
			lanes[l.Name] = true
		}
	}
	v.Legend = slices.DeleteFunc(slices.Clone(legend), func(e legendEntry) bool { return !lanes[e.Lane] })
	if len(rows) > compactViewPartitionsMax {
		v.Skyline = new(newPartitionBarChart(rows))
	}
}
