package fetcher

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/mirror"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

var errGetsOwnRetention = errors.New(
	"the topic is about to get its own retention; copying continues once the mirror has changed its configs")

// checkSourceDecides must pass before the log start follows the source's (mirror M11). Configs are copied only
// periodically, and a retention that was just lowered at the source would otherwise delete the archive first.
func (c *copier) checkSourceDecides(ctx context.Context) error {
	if !c.m.host.mayGetOwnRetention(c.id.Topic) {
		return nil
	}
	theirs, err := c.describeRetention(ctx)
	if err != nil {
		return fmt.Errorf("cannot read the source's retention: %w", err)
	}
	if c.m.host.getsOwnRetention(c.id.Topic, theirs) {
		return errGetsOwnRetention
	}
	return nil
}

func (c *copier) describeRetention(ctx context.Context) (map[string]string, error) {
	client, err := c.m.host.client(c.m.name)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic,
		ResourceName: c.topic,
		ConfigNames:  []string{cleanupPolicyKey, config.AgeLimit.TopicKey, config.SizeLimit.TopicKey},
	}}
	resp, err := client.request(ctx, anyBroker, req)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); errors.Is(err, kerr.TopicAuthorizationFailed) {
			return nil, errConfigsDenied
		} else if err != nil {
			return nil, err
		}
		if r.ResourceName == c.topic {
			return config.MirroredConfigs(configValues(r))
		}
	}
	return nil, errOmitted
}

// batchesPast returns what carries a log with its own retention over a gap. That is the source's first batch if
// possible, because kafka-go takes a marker for a record.
func (c *copier) batchesPast(l *fetchLoop, gap request.OffsetRange) ([]byte, error) {
	a, err := l.fetchBatches(c, gap.To, oneBatch)
	if err != nil {
		return nil, err
	}
	if a.logStart > gap.To { // the gap has grown
		return nil, errRejoin
	}
	open := c.log.OpenTxns()
	if len(open) == 0 && a.highWatermark > gap.To {
		if len(a.Records) == 0 {
			return nil, errNoRecords
		}
		if err := c.noteCompacted(a); err != nil {
			return nil, err
		}
		return a.FromLogStart(gap.To)
	}
	markers, err := mirror.GapMarkers(open, gap)
	if err != nil {
		return nil, fmt.Errorf(
			"%w; copying continues once the source has deleted the records of partition %d before offset %d",
			err,
			c.id.Partition,
			gap.From+cluster.Offset(len(open)),
		)
	}
	return markers, nil
}
