package topic

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
)

// Summary is one output row of `topic list`. LocalBytes covers all replicas.
type Summary struct {
	ID          string             `json:"id"`
	Internal    bool               `json:"internal"`
	Partitions  int                `json:"partitions"`
	Topic       string             `json:"topic"`
	LocalBytes  output.OptionalInt `json:"localBytes"`
	RemoteBytes output.OptionalInt `json:"remoteBytes"`

	ReplicationFactor int `json:"replicationFactor"`
	// In and Out are bytes a second. They are known after SetTraffic.
	In  output.OptionalInt `json:"inBytesPerSecond,omitzero"`
	Out output.OptionalInt `json:"outBytesPerSecond,omitzero"`

	Offline         int `json:"-"` // partitions without a leader
	UnderReplicated int `json:"-"` // online partitions with a replica that is not in sync
}

// Listing holds the topics sorted by name, and the errors that explain any missing sizes.
type Listing struct {
	Topics              []Summary
	LocalErr, RemoteErr error
	Unanswered          []report.UnansweredBroker
}

// List reads the topics that the caller may see, with their sizes if withSizes is set.
func List(ctx context.Context, c *client.Flags, withSizes bool) (l Listing, err error) {
	var topics kadm.TopicDetails
	var local, remote map[string]int64
	err = c.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		if topics, err = adm.ListTopicsWithInternal(ctx); err != nil || !withSizes || len(topics) == 0 {
			return err
		}
		var sizes report.TopicSizes
		switch err := c.GetStatus(ctx, report.SizesPath, &sizes); {
		case errors.Is(err, client.ErrStatusUnsupported):
			local, l.LocalErr = localSizes(ctx, adm)
			remote, l.RemoteErr = remoteSizes(ctx, c, adm)
		default:
			local, remote = sizesByTopicName(topics, sizes.Local), sizesByTopicName(topics, sizes.Remote)
			l.LocalErr = err
			l.RemoteErr = err
			l.Unanswered = sizes.Unanswered
		}
		return nil
	})
	for _, t := range topics.Sorted() {
		row := Summary{
			ID:                IDText(t.ID),
			Internal:          t.IsInternal,
			Partitions:        len(t.Partitions),
			Topic:             t.Topic,
			ReplicationFactor: len(t.Partitions[0].Replicas),
			LocalBytes:        output.OptionalInt{N: local[t.Topic], OK: withSizes && l.LocalErr == nil},
			RemoteBytes:       output.OptionalInt{N: remote[t.Topic], OK: withSizes && l.RemoteErr == nil},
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

// FetchTraffic reads the rates of all topics.
func FetchTraffic(ctx context.Context, c *client.Flags) (t report.Traffic, err error) {
	if err = c.GetStatus(ctx, report.TrafficPath, &t); errors.Is(err, client.ErrStatusUnsupported) {
		err = &client.ExplainedError{
			Err: errors.New("the broker does not report traffic; that needs a newer release of Strandline on every broker"),
		}
	}
	return t, err
}

// FetchTraits reads the traits of a topic, or of all topics if name is "".
func FetchTraits(ctx context.Context, c *client.Flags, name string) (traits map[string]report.TopicTraits, err error) {
	err = c.GetStatus(ctx, report.TraitsPath+"?topic="+url.QueryEscape(name), &traits)
	return traits, err
}

// FetchRecordCounts reads the counts of all topics whose leaders answer.
func FetchRecordCounts(ctx context.Context, c *client.Flags) (counts map[string]report.RecordCount, err error) {
	err = c.GetStatus(ctx, report.RecordCountsPath, &counts)
	return counts, err
}

// SetTraffic gives each topic its rates.
func (l *Listing) SetTraffic(t report.Traffic) {
	for i := range l.Topics {
		row := &l.Topics[i]
		row.In, row.Out = output.IntOf(int64(math.Ceil(t.Topics[row.ID].In))),
			output.IntOf(int64(math.Ceil(t.Topics[row.ID].Out)))
	}
	l.Unanswered = MergeUnansweredBrokers(l.Unanswered, t)
}

// MergeUnansweredBrokers appends to unanswered the brokers that failed to answer only the traffic request.
func MergeUnansweredBrokers(unanswered []report.UnansweredBroker, t report.Traffic) []report.UnansweredBroker {
	for _, u := range t.Unanswered {
		if !slices.ContainsFunc(unanswered, func(known report.UnansweredBroker) bool { return known.Broker == u.Broker }) {
			unanswered = append(unanswered, report.UnansweredBroker{
				Broker: u.Broker,
				Error:  "this concerns only traffic; " + u.Error,
			})
		}
	}
	return unanswered
}

func sizesByTopicName(topics kadm.TopicDetails, byID map[string]int64) map[string]int64 {
	sizes := map[string]int64{}
	for name, t := range topics {
		sizes[name] = byID[IDText(t.ID)]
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
	return sizes, client.FirstBrokerError(err)
}

func remoteSizes(ctx context.Context, c *client.Flags, adm *kadm.Client) (map[string]int64, error) {
	// A firewall in front of the admin listener must not hold up the list for long.
	ctx, cancel := context.WithTimeout(ctx, max(c.Timeout/6, c.WaitNoticeDelay()))
	defer cancel()
	if err := c.FindAdminListener(ctx, adm); err != nil {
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
