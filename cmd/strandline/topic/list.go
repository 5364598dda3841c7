package topic

import (
	"context"
	"errors"
	"fmt"
	"os"
	"text/tabwriter"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/cmd/report"
	"strandline/cmd/strandline/client"
	"strandline/cmd/strandline/output"
	"strandline/cmd/strandline/progress"
	"strandline/cmd/strandline/usage"
)

// listedTopic is one row of topic list. LocalBytes covers all replicas.
type listedTopic struct {
	ID          string       `json:"id"`
	Internal    bool         `json:"internal"`
	Partitions  int          `json:"partitions"`
	Topic       string       `json:"topic"`
	LocalBytes  output.Known `json:"localBytes"`
	RemoteBytes output.Known `json:"remoteBytes"`

	ReplicationFactor int `json:"replicationFactor"`
}

// list prints the topics. Sizes that cannot be read are a warning, not a failure.
func (f *topicFlags) list(ctx context.Context) error {
	if f.namesOnly && (f.JSON() || f.long) {
		return usage.Errorf("--names cannot be combined with --long or -o json")
	}
	// Scripts read one name a line.
	f.namesOnly = f.namesOnly || !f.long && !f.JSON() && progress.TerminalColumns(os.Stdout) == 0
	var topics kadm.TopicDetails
	var local, remote map[string]int64
	var sizes report.Sizes
	var localErr, remoteErr error
	err := f.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		if topics, err = adm.ListTopicsWithInternal(ctx); err != nil || f.namesOnly || len(topics) == 0 {
			return err
		}
		switch err := f.GetPage(ctx, report.SizesPath, &sizes); {
		case errors.Is(err, client.ErrNoPage):
			local, localErr = localSizes(ctx, adm)
			remote, remoteErr = f.remoteSizes(ctx, adm)
		default:
			local, remote, localErr, remoteErr = byName(topics, sizes.Local), byName(topics, sizes.Remote), err, err
		}
		return nil
	})
	if err != nil {
		return err
	}
	var rows []listedTopic
	for _, t := range topics.Sorted() {
		rows = append(rows, listedTopic{
			ID: idText(t.ID), Internal: t.IsInternal, Partitions: len(t.Partitions), Topic: t.Topic, ReplicationFactor: len(t.Partitions[0].Replicas),
			LocalBytes: output.Known{N: local[t.Topic], OK: localErr == nil}, RemoteBytes: output.Known{N: remote[t.Topic], OK: remoteErr == nil},
		})
	}
	err = f.printList(rows)
	f.WarnOfGaps(sizes.Unanswered)
	if localErr != nil {
		f.Notef("warning: local sizes are unknown: %s", client.Explain(localErr))
	}
	if remoteErr != nil && !errors.Is(remoteErr, client.ErrNoAdminListener) {
		f.Notef("warning: remote sizes are unknown: %s", client.Explain(remoteErr))
	}
	return err
}

func byName(topics kadm.TopicDetails, byID map[string]int64) map[string]int64 {
	sizes := map[string]int64{}
	for name, t := range topics {
		sizes[name] = byID[idText(t.ID)]
	}
	return sizes
}

func localSizes(ctx context.Context, adm *kadm.Client) (map[string]int64, error) {
	dirs, err := adm.DescribeAllLogDirs(ctx, nil)
	sizes := map[string]int64{}
	dirs.Each(func(d kadm.DescribedLogDir) {
		if d.Err != nil {
			err = fmt.Errorf("log directory %s: %w", d.Dir, d.Err)
		}
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) { sizes[p.Topic] += p.Size })
	})
	return sizes, client.OfOneBroker(err)
}

func (f *topicFlags) remoteSizes(ctx context.Context, adm *kadm.Client) (map[string]int64, error) {
	// A firewall in front of the admin listener must not hold up the list for long.
	ctx, cancel := context.WithTimeout(ctx, max(f.Timeout/6, f.Patience()))
	defer cancel()
	if err := f.FindAdmin(ctx, adm); err != nil {
		return nil, err
	}
	var status struct{ Partitions []report.TierPartition }
	err := f.GetJSON(ctx, report.TierPath, &status)
	sizes := map[string]int64{}
	for _, p := range status.Partitions {
		sizes[p.Topic] += p.RemoteBytes
	}
	return sizes, err
}

func (f *topicFlags) printList(rows []listedTopic) error {
	if f.JSON() {
		return output.PrintJSON(rows)
	}
	size := func(k output.Known) string {
		if !k.OK {
			return "-"
		}
		return output.SizeText(k.N)
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 4, 2, ' ', 0)
	if !f.namesOnly && len(rows) > 0 {
		fmt.Fprintln(w, "topic\tpartitions\tlocal size\tremote size")
	}
	for _, t := range rows {
		if f.namesOnly {
			fmt.Fprintln(w, t.Topic)
			continue
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\n", t.Topic, t.Partitions, size(t.LocalBytes), size(t.RemoteBytes))
	}
	return w.Flush()
}
