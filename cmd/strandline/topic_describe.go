package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"sort"
	"strings"
	"text/tabwriter"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/cmd/report"
)

func (f *topicFlags) describe(ctx context.Context, name string) error {
	status, err := f.status(ctx, name)
	if err != nil {
		return err
	}
	defer f.warnOfGaps(status.Unanswered)
	if f.json() {
		return json.NewEncoder(os.Stdout).Encode(status)
	}
	return printTopic(status)
}

// findTopic reads a topic's metadata.
func (c *clientFlags) findTopic(ctx context.Context, name string) (t kadm.TopicDetail, err error) {
	err = c.withAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		topics, err := adm.ListTopicsWithInternal(ctx, name)
		if err == nil {
			t, err = oneTopic(topics, name)
		}
		return err
	})
	return t, err
}

// oneTopic returns the named topic or its error.
func oneTopic(topics kadm.TopicDetails, name string) (kadm.TopicDetail, error) {
	t, ok := topics[name]
	if !ok {
		return t, topicError(name, kerr.UnknownTopicOrPartition)
	}
	return t, topicError(name, t.Err)
}

// topicError adds the topic's name to its error.
func topicError(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return &kafkaError{kafka: kerr.UnknownTopicOrPartition, sentence: fmt.Sprintf("there is no topic %s; `strandline topic list` lists the topics", shown(name))}
	}
	return fmt.Errorf("topic %s: %w", shown(name), err)
}

// status reads a topic's status page. With the admin listener, comparing topic ids
// detects the wrong cluster even if an older broker sends no cluster id.
func (f *topicFlags) status(ctx context.Context, name string) (s report.Topic, err error) {
	path := report.TopicPath + "?topic=" + url.QueryEscape(name)
	if f.admin == "" {
		if err = f.getPage(ctx, path, &s); !errors.Is(err, errNoPage) {
			return s, err
		}
	}
	t, err := f.findTopic(ctx, name)
	if err != nil {
		return s, err
	}
	err = f.getFromAdmin(ctx, path, &s)
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return s, err
	}
	if err != nil || s.ID != idText(t.ID) {
		return s, &serverError{fmt.Errorf("the admin listener %s does not know the topic %s of %s: --admin must name a broker of the same cluster", f.admin, name, f.bootstrap)}
	}
	return s, nil
}

func printTopic(s report.Topic) error {
	w := tabwriter.NewWriter(os.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintf(w, "topic\t%s\nid\t%s\ntiered\t%t\n", s.Topic, s.ID, s.Tiered)
	for _, r := range s.Retention {
		value, meaning := settingText(r.Key, r.Value)
		fmt.Fprintf(w, "%s\t%s\t(%s)\t%s\n", r.Key, value, r.Source, meaning)
	}
	fmt.Fprintln(w, "\npartition\tleader\tlog start\tlocal start\tremote end\thigh watermark\tlocal size\tremote size")
	sort.Slice(s.Partitions, func(i, j int) bool { return s.Partitions[i].Partition < s.Partitions[j].Partition })
	for _, p := range s.Partitions {
		fmt.Fprintf(w, "%d\t%d\t%d\t%s\t%d\t%s\t%s\t%s\n", p.Partition, p.Leader, p.LogStartOffset, unlessNegative(int64(p.LocalStartOffset)), p.RemoteEndOffset,
			unlessNegative(int64(p.HighWatermark)), sizeText(p.LocalBytes), sizeText(p.RemoteBytes))
	}
	printReplicas(w, s.Partitions)
	fmt.Fprintln(w)
	for _, p := range s.Partitions {
		if p.Offline != "" {
			fmt.Fprintf(w, "partition %d\toffline: %s\n", p.Partition, p.Offline)
			continue
		}
		fmt.Fprintf(w, "partition %d\tactive segment seals: %s\n\tnext retention pass: %s\n", p.Partition, p.Seals, p.NextRetention)
		if p.OpenTransaction != nil {
			fmt.Fprintf(w, "\t%s\n", heldText(p.OpenTransaction))
		}
		if p.TierCompaction != nil {
			describeTierCompaction(w, p.TierCompaction)
		} else if p.Compaction != "" {
			fmt.Fprintf(w, "\tcompaction: %s\n", p.Compaction)
		}
	}
	return w.Flush()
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
				copies = append(copies, fmt.Sprintf("%d: %d (%s)", id, p.Copies[i].LogEndOffset, sizeText(p.Copies[i].LocalBytes)))
			}
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\n", p.Partition, idList(p.Replicas), idList(p.ISR), strings.Join(copies, ", "))
	}
}
