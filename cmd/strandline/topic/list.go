package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/progress"
	"strandline/admin/report"
	ops "strandline/admin/topic"
	"strandline/admin/usage"
	"strandline/internal/chans"
)

// trafficWindow is how long `topic list --sort traffic` lets the brokers measure.
const trafficWindow = 2 * time.Second

// SortOrders are the values of --sort. Sizes and traffic put the largest first.
var SortOrders = map[string]func(a, b ops.Summary) int{
	"name": func(a, b ops.Summary) int { return cmp.Compare(a.Topic, b.Topic) },
	"size": func(a, b ops.Summary) int {
		return cmp.Compare(b.LocalBytes.N+b.RemoteBytes.N, a.LocalBytes.N+a.RemoteBytes.N)
	},
	"traffic": func(a, b ops.Summary) int { return cmp.Compare(b.In.N+b.Out.N, a.In.N+a.Out.N) },
}

// list prints the topics. A failure to read sizes is only a warning, except that --sort size requires the local sizes.
func (f *topicFlags) list(ctx context.Context) error {
	switch {
	case f.namesOnly && (f.JSON() || f.long):
		return usage.Errorf("--names cannot be combined with --long or -o json")
	case SortOrders[f.sort] == nil:
		return usage.Errorf("--sort %s: want name, size or traffic", output.ShellQuote(f.sort))
	}
	// By default, print only the names when the output is not a terminal, because scripts expect one name per line.
	f.namesOnly = f.namesOnly || (!f.long && !f.JSON() && f.sort == "name" && progress.TerminalColumns(os.Stdout) == 0)
	l, err := ops.List(ctx, f.Flags, !f.namesOnly || f.sort == "size")
	switch {
	case err != nil:
	case f.sort == "size":
		err = l.LocalErr
	case f.sort == "traffic":
		err = f.measureTraffic(ctx, &l)
	}
	if err != nil {
		return err
	}
	slices.SortStableFunc(l.Topics, SortOrders[f.sort])
	var histories ops.Histories
	if !f.namesOnly && len(l.Topics) > 0 {
		histories = ops.FetchHistories(ctx, f.Flags, "", f.Timeout)
	}
	rows := f.listRows(ctx, l.Topics, histories)
	err = f.printList(rows)
	f.WarnIfIncomplete(l.Unanswered)
	undated := slices.IndexFunc(rows, func(row listRow) bool { return row.Unknown != "" })
	if !f.namesOnly && undated >= 0 && !errors.Is(histories.Err, ops.ErrNoHistory) {
		f.Notef("warning: the dates marked ? are unknown: %s", rows[undated].Unknown)
	}
	if l.LocalErr != nil {
		f.Notef("warning: local sizes are unknown: %s", client.ExplainError(l.LocalErr))
	}
	if l.RemoteErr != nil && (f.sort == "size" || !errors.Is(l.RemoteErr, client.ErrNoAdminListener)) {
		f.Notef("warning: remote sizes are unknown: %s", client.ExplainError(l.RemoteErr))
	}
	return err
}

// measureTraffic asks for the traffic twice, because a broker measures from one request to the next.
func (f *topicFlags) measureTraffic(ctx context.Context, l *ops.Listing) error {
	if _, err := ops.FetchTraffic(ctx, f.Flags); err != nil {
		return err
	}
	if !chans.Sleep(ctx, trafficWindow) {
		return ctx.Err()
	}
	traffic, err := ops.FetchTraffic(ctx, f.Flags)
	l.SetTraffic(traffic)
	return err
}

// listRow is one topic of the list.
type listRow struct {
	ops.Summary
	ops.History
	Protected bool `json:"protected,omitempty"`
}

// listRows marks the protected topics, unless only names are printed.
func (f *topicFlags) listRows(ctx context.Context, topics []ops.Summary, histories ops.Histories) []listRow {
	var traits map[string]report.TopicTraits
	if !f.namesOnly {
		traits, _ = ops.FetchTraits(ctx, f.Flags, "") // Apache Kafka has none, and no protected topic
	}
	var rows []listRow
	for _, t := range topics {
		rows = append(rows, listRow{t, histories.Of(t.Topic), traits[t.Topic].Protected})
	}
	return rows
}

func (f *topicFlags) printList(rows []listRow) error {
	if f.JSON() {
		return output.PrintJSON(rows)
	}
	rates := func(in, out string) string {
		if f.sort != "traffic" {
			return ""
		}
		return "\t" + in + "/s\t" + out + "/s"
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	if !f.namesOnly && len(rows) > 0 {
		fmt.Fprintf(w, "topic\tpartitions\tlocal size\tremote size%s\toldest\ton disks since\tonly remote\n",
			rates("in", "out"))
	}
	for _, t := range rows {
		if f.namesOnly {
			fmt.Fprintln(w, t.Topic)
			continue
		}
		rest := rates(sizeCell(t.In), sizeCell(t.Out)) + historyCells(t.History)
		if t.Protected {
			rest += "\tprotected"
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%s%s\n", t.Topic, t.Partitions, sizeCell(t.LocalBytes), sizeCell(t.RemoteBytes), rest)
	}
	return w.Flush()
}

func sizeCell(bytes output.OptionalInt) string {
	if !bytes.OK {
		return "-"
	}
	return output.SizeText(bytes.N)
}

func historyCells(h ops.History) string {
	if h.Unknown != "" {
		return "\t?\t?\t-"
	}
	oldest, onDisks := "-", "-"
	if h.OldestMs.OK { // the time is often only a bound, which `topic describe` has the room to explain
		oldest = time.UnixMilli(h.OldestMs.N).UTC().Format(time.DateOnly)
	}
	if h.OnDisksSinceMs.OK {
		onDisks = ops.TimeText(h.OnDisksSinceMs.N)
	}
	return "\t" + oldest + "\t" + onDisks + "\t" + sizeCell(h.RemoteOnlyBytes)
}
