package topic

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"
	"text/tabwriter"

	"strandline/admin/output"
	"strandline/admin/report"
	ops "strandline/admin/topic"
	"strandline/metadata/config"
)

func (f *topicFlags) describe(ctx context.Context, name string) error {
	status, err := ops.Status(ctx, f.Flags, name)
	if err != nil {
		return err
	}
	defer f.WarnIfIncomplete(status.Unanswered)
	if f.JSON() {
		return json.NewEncoder(output.Stdout).Encode(status)
	}
	return printTopic(status)
}

func printTopic(s report.Topic) error {
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintf(w, "topic\t%s\nid\t%s\ntiered\t%t\n", s.Topic, s.ID, s.Tiered)
	if s.Mirror != "" {
		fmt.Fprintf(w, "mirror\t%s; read-only, see `strandline mirror status %[1]s --topic %s`\n", s.Mirror, s.Topic)
	}
	if s.Attached != config.NotAttached {
		fmt.Fprintf(w, "attached\t%s; %s\n", s.Attached, attachModeTexts[s.Attached])
	}
	if s.Protected {
		fmt.Fprintln(w, "protected\ttrue")
	}
	others := slices.DeleteFunc(s.Overrides, func(o report.ConfigSource) bool {
		return slices.Contains(s.Retention, o) || config.IsMirrorStateKey(o.Key)
	})
	for _, r := range slices.Concat(s.Retention, others) {
		value, meaning := output.SettingText(r.Key, r.Value)
		if ops.HasNoEffect(r.Key, s.Attached) {
			meaning = "no effect in this attached topic"
		}
		fmt.Fprintf(w, "%s\t%s\t(%s)\t%s\n", r.Key, value, r.Source, meaning)
	}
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
		} else if p.Compaction != "" {
			fmt.Fprintf(w, "\tcompaction: %s\n", p.Compaction)
		}
	}
	for _, h := range s.Holds {
		fmt.Fprintf(w, "\n%s\n", h)
	}
	return w.Flush()
}

var attachModeTexts = map[config.AttachMode]string{
	config.AttachFollowed: "read-only, and follows the source's uploads, retention and compaction",
	config.AttachFrozen:   "read-only, and never changes",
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
