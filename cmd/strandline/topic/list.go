package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/progress"
	"strandline/admin/report"
	"strandline/admin/usage"
)

// trafficSpan is how long `topic list --sort traffic` lets the brokers measure.
const trafficSpan = 2 * time.Second

// Listed is one row of topic list. LocalBytes covers all replicas.
type Listed struct {
	ID          string       `json:"id"`
	Internal    bool         `json:"internal"`
	Partitions  int          `json:"partitions"`
	Topic       string       `json:"topic"`
	LocalBytes  output.Known `json:"localBytes"`
	RemoteBytes output.Known `json:"remoteBytes"`

	ReplicationFactor int `json:"replicationFactor"`
	// In and Out are bytes a second. They are known after SetTraffic.
	In  output.Known `json:"inBytesPerSecond,omitzero"`
	Out output.Known `json:"outBytesPerSecond,omitzero"`

	Offline         int `json:"-"` // partitions without a leader
	UnderReplicated int `json:"-"` // other partitions with a replica that is not in sync
}

// Listing is the topics by name, and the reasons for sizes that are missing.
type Listing struct {
	Topics              []Listed
	LocalErr, RemoteErr error
	Unanswered          []report.Unanswered
}

// Orders are the values of --sort. Sizes and traffic put the largest first.
var Orders = map[string]func(a, b Listed) int{
	"name": func(a, b Listed) int { return cmp.Compare(a.Topic, b.Topic) },
	"size": func(a, b Listed) int {
		return cmp.Compare(b.LocalBytes.N+b.RemoteBytes.N, a.LocalBytes.N+a.RemoteBytes.N)
	},
	"traffic": func(a, b Listed) int { return cmp.Compare(b.In.N+b.Out.N, a.In.N+a.Out.N) },
}

// List reads the topics that the caller may see, with their sizes if withSizes is set.
func List(ctx context.Context, c *client.Flags, withSizes bool) (l Listing, err error) {
	var topics kadm.TopicDetails
	var local, remote map[string]int64
	err = c.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		if topics, err = adm.ListTopicsWithInternal(ctx); err != nil || !withSizes || len(topics) == 0 {
			return err
		}
		var sizes report.Sizes
		switch err := c.GetPage(ctx, report.SizesPath, &sizes); {
		case errors.Is(err, client.ErrNoPage):
			local, l.LocalErr = localSizes(ctx, adm)
			remote, l.RemoteErr = remoteSizes(ctx, c, adm)
		default:
			local, remote = byName(topics, sizes.Local), byName(topics, sizes.Remote)
			l.LocalErr, l.RemoteErr, l.Unanswered = err, err, sizes.Unanswered
		}
		return nil
	})
	for _, t := range topics.Sorted() {
		row := Listed{
			ID: idText(t.ID), Internal: t.IsInternal, Partitions: len(t.Partitions), Topic: t.Topic, ReplicationFactor: len(t.Partitions[0].Replicas),
			LocalBytes:  output.Known{N: local[t.Topic], OK: withSizes && l.LocalErr == nil},
			RemoteBytes: output.Known{N: remote[t.Topic], OK: withSizes && l.RemoteErr == nil},
		}
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				row.Offline++
			} else if len(p.ISR) < len(p.Replicas) {
				row.UnderReplicated++
			}
		}
		l.Topics = append(l.Topics, row)
	}
	return l, err
}

// Traffic reads the rates of all topics.
func Traffic(ctx context.Context, c *client.Flags) (t report.Traffic, err error) {
	if err = c.GetPage(ctx, report.TrafficPath, &t); errors.Is(err, client.ErrNoPage) {
		err = &client.ExplainedError{Err: errors.New("the broker does not report traffic; that needs a newer release of Strandline on every broker")}
	}
	return t, err
}

// SetTraffic gives each topic its rates.
func (l *Listing) SetTraffic(t report.Traffic) {
	for i := range l.Topics {
		row := &l.Topics[i]
		row.In, row.Out = output.KnownTo(int64(math.Ceil(t.Topics[row.ID].In))), output.KnownTo(int64(math.Ceil(t.Topics[row.ID].Out)))
	}
	l.Unanswered = WithTrafficGaps(l.Unanswered, t)
}

// WithTrafficGaps adds the brokers of which only the traffic is missing.
func WithTrafficGaps(gaps []report.Unanswered, t report.Traffic) []report.Unanswered {
	for _, u := range t.Unanswered {
		if !slices.ContainsFunc(gaps, func(known report.Unanswered) bool { return known.Broker == u.Broker }) {
			gaps = append(gaps, report.Unanswered{Broker: u.Broker, Error: "this concerns only traffic; " + u.Error})
		}
	}
	return gaps
}

// list prints the topics. Sizes that cannot be read are a warning, unless they decide the order.
func (f *topicFlags) list(ctx context.Context) error {
	switch {
	case f.namesOnly && (f.JSON() || f.long):
		return usage.Errorf("--names cannot be combined with --long or -o json")
	case Orders[f.sort] == nil:
		return usage.Errorf("--sort %s: want name, size or traffic", output.ShellWord(f.sort))
	}
	// Scripts read one name a line.
	f.namesOnly = f.namesOnly || !f.long && !f.JSON() && f.sort == "name" && progress.TerminalColumns(os.Stdout) == 0
	l, err := List(ctx, f.Flags, !f.namesOnly || f.sort == "size")
	switch {
	case err != nil:
	case f.sort == "size":
		err = l.LocalErr
	case f.sort == "traffic":
		err = f.measure(ctx, &l)
	}
	if err != nil {
		return err
	}
	slices.SortStableFunc(l.Topics, Orders[f.sort])
	err = f.printList(l.Topics)
	f.WarnOfGaps(l.Unanswered)
	if l.LocalErr != nil {
		f.Notef("warning: local sizes are unknown: %s", client.Explain(l.LocalErr))
	}
	if l.RemoteErr != nil && (f.sort == "size" || !errors.Is(l.RemoteErr, client.ErrNoAdminListener)) {
		f.Notef("warning: remote sizes are unknown: %s", client.Explain(l.RemoteErr))
	}
	return err
}

// measure asks for the traffic twice, because a broker measures from one request to the next.
func (f *topicFlags) measure(ctx context.Context, l *Listing) error {
	if _, err := Traffic(ctx, f.Flags); err != nil {
		return err
	}
	if !client.Pause(ctx, trafficSpan) {
		return ctx.Err()
	}
	traffic, err := Traffic(ctx, f.Flags)
	l.SetTraffic(traffic)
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

func remoteSizes(ctx context.Context, c *client.Flags, adm *kadm.Client) (map[string]int64, error) {
	// A firewall in front of the admin listener must not hold up the list for long.
	ctx, cancel := context.WithTimeout(ctx, max(c.Timeout/6, c.Patience()))
	defer cancel()
	if err := c.FindAdmin(ctx, adm); err != nil {
		return nil, err
	}
	var status struct{ Partitions []report.TierPartition }
	err := c.GetJSON(ctx, report.TierPath, &status)
	sizes := map[string]int64{}
	for _, p := range status.Partitions {
		sizes[p.Topic] += p.RemoteBytes
	}
	return sizes, err
}

func (f *topicFlags) printList(rows []Listed) error {
	if f.JSON() {
		return output.PrintJSON(rows)
	}
	size := func(k output.Known) string {
		if !k.OK {
			return "-"
		}
		return output.SizeText(k.N)
	}
	rates := func(in, out string) string {
		if f.sort != "traffic" {
			return ""
		}
		return "\t" + in + "/s\t" + out + "/s"
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	if !f.namesOnly && len(rows) > 0 {
		fmt.Fprintln(w, "topic\tpartitions\tlocal size\tremote size"+rates("in", "out"))
	}
	for _, t := range rows {
		if f.namesOnly {
			fmt.Fprintln(w, t.Topic)
			continue
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%s%s\n", t.Topic, t.Partitions, size(t.LocalBytes), size(t.RemoteBytes), rates(size(t.In), size(t.Out)))
	}
	return w.Flush()
}
