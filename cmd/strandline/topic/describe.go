package topic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"
	"text/tabwriter"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	ops "strandline/admin/topic"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

func (f *topicFlags) describe(ctx context.Context, name string) error {
	status, err := ops.Status(ctx, f.Flags, name)
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return f.describeOutline(ctx, name, "they need rights on the cluster")
	case errors.Is(err, client.ErrStatusUnsupported):
		return f.describeOutline(ctx, name, "only a Strandline broker reports them")
	case err != nil:
		return err
	}
	defer f.WarnIfIncomplete(status.Unanswered)
	use := f.readRecordFacts(ctx, name)
	if f.JSON() {
		return json.NewEncoder(output.Stdout).Encode(struct {
			report.Topic
			recordFacts
		}{status, use})
	}
	return printTopic(status, use)
}

// recordFacts says how old a topic's records are, and who reads them.
type recordFacts struct {
	ops.Use
	ops.History
}

func (f *topicFlags) readRecordFacts(ctx context.Context, name string) recordFacts {
	return recordFacts{ops.ReadUse(ctx, f.Flags, name), ops.FetchHistories(ctx, f.Flags, name, f.Timeout).Of(name)}
}

// describeOutline is describe with only what Kafka's APIs show. reason says why the rest is left out.
func (f *topicFlags) describeOutline(ctx context.Context, name, reason string) error {
	o, err := ops.ReadOutline(ctx, f.Flags, name)
	if err != nil {
		return err
	}
	defer f.Notef("note: sizes and the state of retention are left out, because %s", reason)
	use := f.readRecordFacts(ctx, name)
	if f.JSON() {
		return json.NewEncoder(output.Stdout).Encode(struct {
			ops.Outline
			recordFacts
		}{o, use})
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintf(w, "topic\t%s\nid\t%s\n", o.Topic, o.ID)
	printSettings(w, o.Retention, o.Overrides, config.NotAttached)
	fmt.Fprintln(w, "\npartition\tleader\tlog start\thigh watermark\treplicas\tin sync")
	for _, p := range o.Partitions {
		fmt.Fprintf(w, "%d\t%d\t%s\t%s\t%s\t%s\n",
			p.Partition, p.Leader, p.LogStartOffset, p.HighWatermark, output.IDList(p.Replicas), output.IDList(p.ISR))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	return printUse(output.Verbatim, use)
}

func printSettings(w io.Writer, retention, overrides []report.ConfigSource, attached config.AttachMode) {
	others := slices.DeleteFunc(overrides, func(o report.ConfigSource) bool {
		return slices.Contains(retention, o) || config.IsMirrorStateKey(o.Key)
	})
	for _, r := range slices.Concat(retention, others) {
		value, meaning := output.SettingText(r.Key, r.Value)
		if ops.HasNoEffect(r.Key, attached) {
			meaning = "no effect in this attached topic"
		}
		fmt.Fprintf(w, "%s\t%s\t(%s)\t%s\n", r.Key, value, r.Source, meaning)
	}
}

// historyLines returns the rows about the oldest records.
func historyLines(h ops.History) string {
	if h.Unknown != "" {
		return "oldest timestamp\tunknown: " + h.Unknown + "\n"
	}
	oldest, onDisks := "no record", "no record"
	if h.OldestMs.OK {
		oldest = ops.TimeText(h.OldestMs.N)
	}
	switch {
	case h.OldestOrLater && h.OldestOrEarlier:
		oldest = "about " + oldest
	case h.OldestOrEarlier:
		oldest += " or earlier"
	case h.OldestAtLatestMs != 0:
		oldest = "between " + oldest + " and " + ops.TimeText(h.OldestAtLatestMs)
	case h.OldestOrLater:
		oldest += " or later"
	}
	if doubt := h.OldestDoubt(); doubt != "" {
		oldest += "; " + doubt
	}
	if h.OnDisksSinceMs.OK {
		onDisks = ops.TimeText(h.OnDisksSinceMs.N)
	}
	lines := "oldest timestamp\t" + oldest + "\non disks since\t" + onDisks + "\n"
	if h.RemoteOnlyBytes.OK {
		lines = "only in the store\t" + output.SizeText(h.RemoteOnlyBytes.N) + "\n" + lines
	}
	return lines
}

func printUse(out io.Writer, use recordFacts) error {
	lastWrite := "no record has a timestamp"
	if use.LastWriteError != "" {
		lastWrite = "unknown: " + use.LastWriteError
	} else if ms := use.LastWriteMs; ms.OK {
		lastWrite = ops.TimeText(ms.N)
	}
	var readers []string
	for _, g := range use.Groups {
		lag := g.Lag.String()
		if g.LagAtLeast && g.Lag.OK {
			lag += "+"
		}
		if g.BeyondEnd > 0 {
			lag += ", beyond the end"
		}
		readers = append(readers, fmt.Sprintf("%s (%s, lag %s)", output.SafeName(g.Group), g.State, lag))
	}
	if use.OmittedGroups > 0 {
		readers = append(readers, fmt.Sprintf("and %d more without members; -o json lists all", use.OmittedGroups))
	}
	if use.GroupsError != "" {
		readers = append(readers, "some may be missing: "+use.GroupsError)
	} else if len(readers) == 0 {
		readers = append(readers, "none that you may see")
	}
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintf(w, "\n%snewest timestamp\t%s\ngroups\t%s\n",
		historyLines(use.History), lastWrite, strings.Join(readers, "\n\t"))
	return w.Flush()
}

func printTopic(s report.Topic, use recordFacts) error {
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintf(w, "topic\t%s\nid\t%s\ntiered\t%t\n", s.Topic, s.ID, s.Tiered)
	if s.Mirror != "" {
		fmt.Fprintf(w, "mirror\t%s; read-only, see `strandline mirror status %[1]s --topic %s`\n", s.Mirror, s.Topic)
	}
	if len(s.Gaps) > 0 {
		fmt.Fprintf(w, "gaps\t%s; the mirror's source deleted these before they were copied\n", s.Gaps)
	}
	if s.Attached != config.NotAttached {
		fmt.Fprintf(w, "attached\t%s; %s\n", s.Attached, attachModeTexts[s.Attached])
	}
	if s.Protected {
		fmt.Fprintln(w, "protected\ttrue")
	}
	printSettings(w, s.Retention, s.Overrides, s.Attached)
	fmt.Fprintln(w, "\npartition\tleader\tlog start\tlocal start\tremote end\thigh watermark\tlocal size\tremote size")
	sort.Slice(s.Partitions, func(i, j int) bool { return s.Partitions[i].Partition < s.Partitions[j].Partition })
	for _, p := range s.Partitions {
		fmt.Fprintf(w, "%d\t%d\t%d\t%s\t%d\t%s\t%s\t%s\n", p.Partition, p.Leader, p.LogStartOffset,
			output.IntUnlessNegative(int64(p.LocalStartOffset)), p.RemoteEndOffset,
			output.IntUnlessNegative(int64(p.HighWatermark)), output.SizeText(p.LocalBytes), output.SizeText(p.RemoteBytes))
	}
	printReplicas(w, s.Partitions)
	fmt.Fprintln(w)
	for _, p := range s.Partitions {
		if p.Offline != "" {
			fmt.Fprintf(w, "partition %d\toffline: %s\n", p.Partition, p.Offline)
			continue
		}
		if a := p.Attachment; a != nil && a.Mode.ReadOnly() {
			fmt.Fprintf(w, "partition %d\t%s\n", p.Partition, readOnlyPartitionText(a))
			continue
		}
		fmt.Fprintf(w, "partition %d\tactive segment seals: %s\n\tnext retention pass: %s\n",
			p.Partition, p.Seals, p.NextRetention)
		if p.OpenTransaction != nil {
			fmt.Fprintf(w, "\t%s\n", output.OpenTransactionText(p.OpenTransaction))
		}
		if p.TierCompaction != nil {
			output.DescribeTierCompaction(w, p.TierCompaction)
			printReads(w, &p)
		} else if p.Compaction != "" {
			fmt.Fprintf(w, "\tcompaction: %s\n", p.Compaction)
		}
	}
	for _, h := range s.Holds {
		fmt.Fprintf(w, "\n%s\n", h)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	return printUse(output.Verbatim, use)
}

// printReads says which replicas of a compacted, tiered partition need the store for reads.
func printReads(w io.Writer, p *report.PartitionState) {
	var tails []cluster.BrokerID
	for _, c := range p.Copies {
		if c.NeedsStore {
			tails = append(tails, c.Broker)
		}
	}
	if p.WholeLog {
		fmt.Fprintf(w, "\treads: from the whole log on the disk; the tier is its backup\n\ton the disk: %s\n", p.Compaction)
	}
	if len(tails) > 0 {
		fmt.Fprintf(w, "\treads: need the store on broker %s\n", output.IDList(tails))
	}
}

var attachModeTexts = map[config.AttachMode]string{
	config.AttachFollowed: "read-only, and follows the source's uploads, retention and compaction",
	config.AttachFrozen:   "read-only, and gets no new records; what the source erases or deletes can disappear here too",
	config.AttachBranch:   "no retention or compaction runs; if a disk fills, add room, or else delete the oldest records with `strandline topic trim`",
}

func readOnlyPartitionText(a *report.Attachment) string {
	switch {
	case a.Waiting != "":
		return "waiting: " + a.Waiting
	case a.LagSeconds != nil:
		return fmt.Sprintf("%.0f s behind the source's store", *a.LagSeconds)
	}
	return "served from the source's store"
}

// printReplicas lists the copies of a replicated topic.
func printReplicas(w io.Writer, partitions []report.PartitionState) {
	if !slices.ContainsFunc(partitions, func(p report.PartitionState) bool { return len(p.Replicas) > 1 }) {
		return
	}
	fmt.Fprintln(w, "\npartition\treplicas\tin sync\tlog end and local size on each broker")
	for _, p := range partitions {
		var copies []string
		for _, id := range p.Replicas {
			switch i := slices.IndexFunc(p.Copies, func(c report.ReplicaState) bool { return c.Broker == id }); {
			case i < 0:
				copies = append(copies, fmt.Sprintf("%d: no answer", id))
			case p.Copies[i].Offline != "":
				copies = append(copies, fmt.Sprintf("%d: offline", id))
			default:
				copies = append(copies,
					fmt.Sprintf("%d: %d (%s)", id, p.Copies[i].LogEndOffset, output.SizeText(p.Copies[i].LocalBytes)))
			}
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\n", p.Partition, output.IDList(p.Replicas), output.IDList(p.ISR),
			strings.Join(copies, ", "))
	}
}
