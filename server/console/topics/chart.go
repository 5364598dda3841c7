package topics

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
)

// The measures of a chart. Widths are percent of the chart, and heights are pixels.
const (
	spanWidthMin       = 0.6 // minimum bar width, so that tiny offset ranges stay visible
	groupMarkerGapMin  = 0.4 // groups closer than this share one marker line
	groupLetterWidth   = 4.0 // width of a group's letter; groups closer than this share a label
	lettersPerLabelMax = 2   // group letters in one label; further groups show as a count
	labelHeight        = 14
	rowHeight          = 13
)

// spanKind is the storage state that a span of the chart shows. It is also the span's CSS class.
type spanKind string

const (
	spanInStore        spanKind = "bucket"
	spanAwaitingUpload spanKind = "waiting"
	spanUnsealed       spanKind = "unsealed"
	spanOnDisk         spanKind = "disk"
	spanRemovable      spanKind = "dead"
	spanUnindexed      spanKind = "unindexed"
)

// legend labels each spanKind, in the order of the chart's rows.
var legend = []legendEntry{
	{spanInStore, "store", "In the store"},
	{spanAwaitingUpload, "store", "Waits for upload"},
	{spanUnsealed, "store", "Waits until its segment is sealed"},
	{spanOnDisk, "disk", "On disk"},
	{spanRemovable, "compact", "Compaction can remove (share of the bytes)"},
	{spanUnindexed, "compact", "Not yet examined by compaction"},
}

type legendEntry struct {
	Kind       spanKind
	Lane, Text string
}

// offsetChart draws where one partition's offsets are stored, and where its groups read.
type offsetChart struct {
	Start, End int64
	Lanes      []chartRow
	Ticks      []groupMarker
	Top        int // y coordinate of the first row
	Height     int
}

type chartRow struct {
	Name  string
	Y     int
	Spans []span
}

// span is one bar in a chart row. It represents the offsets From to Last, or a size if Bytes is not 0.
type span struct {
	legendEntry
	From, Last, Bytes int64
	X, Width          float64
}

// groupPosition is where a group reads in a partition.
type groupPosition struct {
	*consumingGroup
	Offset int64
	Behind output.OptionalInt
}

// groupMarker is a vertical line at a group's offset. Label is empty if a nearby marker names the group.
type groupMarker struct {
	groupPosition
	X             float64
	Label, Anchor string
}

// newOffsetChart builds the chart of one partition. It sorts positions by offset, in place.
func newOffsetChart(p report.PartitionState, tiered, uploadsEnabled bool, positions []groupPosition) offsetChart {
	s := offsetChart{Start: int64(p.LogStartOffset), End: int64(max(p.LogStartOffset, p.RemoteEndOffset, p.LogEndOffset))}
	slices.SortStableFunc(positions, func(a, b groupPosition) int { return cmp.Compare(a.Offset, b.Offset) })
	if s.Start == s.End {
		return s
	}
	if len(positions) > 0 {
		s.Top = labelHeight
	}
	s.Height = s.Top
	uploaded := max(int64(p.RemoteEndOffset), s.Start)
	if tiered || uploaded > s.Start {
		sealed, end := s.End, s.End
		if p.ActiveOffset != nil {
			sealed = max(int64(*p.ActiveOffset), uploaded)
		}
		if !uploadsEnabled {
			sealed, end = uploaded, uploaded
		}
		s.addRow("store", s.offsetSpan(spanInStore, s.Start, uploaded), s.offsetSpan(spanAwaitingUpload, uploaded, sealed),
			s.offsetSpan(spanUnsealed, sealed, end))
	}
	s.addRow("disk", s.offsetSpan(spanOnDisk, max(int64(p.LocalStartOffset), s.Start), int64(p.LogEndOffset)))
	if c := p.TierCompaction; c != nil && c.Activity != report.CompactionNotRequested {
		s.addCompactionRow(c.LiveBytes, c.DeadBytes, c.UnindexedBytes, uploaded)
	} else if c := p.LocalCompaction; c != nil {
		s.addCompactionRow(c.LiveBytes, c.DeadBytes, c.UnindexedBytes, int64(c.EndOffset))
	}
	s.addGroupMarkers(positions)
	return s
}

// percentAt returns an offset's horizontal position, in percent of the chart's width.
func (o *offsetChart) percentAt(offset int64) float64 {
	return 100 * float64(min(max(offset, o.Start), o.End)-o.Start) / float64(o.End-o.Start)
}

func newSpan(k spanKind, from, to float64) span {
	width := max(to-from, spanWidthMin)
	entry := legend[slices.IndexFunc(legend, func(e legendEntry) bool { return e.Kind == k })]
	return span{legendEntry: entry, X: roundPercent(min(from, 100-width)), Width: roundPercent(width)}
}

func roundPercent(percent float64) float64 { return math.Round(100*percent) / 100 }

// offsetSpan returns the chart bar for the offsets [from, to), or the zero span if that range is empty.
func (o *offsetChart) offsetSpan(k spanKind, from, to int64) span {
	if to <= from {
		return span{}
	}
	part := newSpan(k, o.percentAt(from), o.percentAt(to))
	part.From, part.Last = from, to-1
	return part
}

func (o *offsetChart) addRow(name string, spans ...span) {
	o.Lanes = append(o.Lanes, chartRow{
		name, o.Height, slices.DeleteFunc(spans, func(part span) bool { return part.Width == 0 }),
	})
	o.Height += rowHeight
}

// addCompactionRow adds the chart's compaction row. It splits the range below end in proportion to the live, dead and
// unexamined bytes, because removable records have no offset range of their own.
func (o *offsetChart) addCompactionRow(live, dead, unexamined, end int64) {
	share := func(k spanKind, before, bytes int64) span {
		if bytes <= 0 {
			return span{}
		}
		perByte := o.percentAt(end) / float64(live+dead+unexamined)
		part := newSpan(k, perByte*float64(before), perByte*float64(before+bytes))
		part.Bytes = bytes
		return part
	}
	o.addRow("compact", share(spanRemovable, 0, dead), share(spanUnindexed, dead+live, unexamined))
}

func (o *offsetChart) addGroupMarkers(positions []groupPosition) {
	for len(positions) > 0 {
		first, x := len(o.Ticks), o.percentAt(positions[0].Offset)
		var marks []string
		for ; len(positions) > 0 && o.percentAt(positions[0].Offset) < x+
			groupLetterWidth*float64(min(max(len(marks), 1), lettersPerLabelMax+1)); positions = positions[1:] {
			marks = append(marks, positions[0].Mark)
			if at := o.percentAt(positions[0].Offset); len(o.Ticks) == first ||
				at >= o.Ticks[len(o.Ticks)-1].X+groupMarkerGapMin {
				o.Ticks = append(o.Ticks, groupMarker{groupPosition: positions[0], X: roundPercent(at)})
			}
		}
		if more := len(marks) - lettersPerLabelMax; more > 1 {
			marks = append(marks[:lettersPerLabelMax], fmt.Sprintf("+%d", more))
		}
		t := &o.Ticks[first]
		t.Label, t.Anchor = strings.Join(marks, " "), "middle"
		if x < groupLetterWidth {
			t.Anchor = "start"
		} else if x > 100-groupLetterWidth {
			t.Anchor = "end"
		}
	}
}

// partitionBarChart is all partitions side by side. Each field is an SVG path, in which a partition
// is 1 wide and the longest one is 100 high.
type partitionBarChart struct {
	Bucket, Both, Disk, Offline string
	Longest                     int64
}

func newPartitionBarChart(rows []partitionRow) (s partitionBarChart) {
	for _, p := range rows {
		s.Longest = max(s.Longest, p.Records)
	}
	var bucket, both, disk, offline strings.Builder
	for i, p := range rows {
		start, end := p.Strip.Start, p.Strip.End
		column := func(path *strings.Builder, from, to int64) {
			if to > from {
				scale := 100 / float64(s.Longest)
				fmt.Fprintf(path, "M%d %.1fh1v-%.1fh-1z", i, 100-scale*float64(from-start), scale*float64(to-from))
			}
		}
		uploaded, local := max(int64(p.RemoteEndOffset), start), max(int64(p.LocalStartOffset), start)
		if p.LogEndOffset < 0 {
			local = end
		}
		column(&bucket, start, min(uploaded, local))
		column(&both, local, uploaded)
		column(&disk, max(uploaded, local), end)
		if p.Leader < 0 {
			fmt.Fprintf(&offline, "M%d.5 103v7", i)
		}
	}
	s.Bucket = bucket.String()
	s.Both = both.String()
	s.Disk = disk.String()
	s.Offline = offline.String()
	return s
}
