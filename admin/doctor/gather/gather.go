package gather

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/doctor"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// steps divides the timeout, so that one silent node leaves time for the other questions.
const steps = 4

// Facts reads all that the caller may see of a cluster.
func Facts(ctx context.Context, c *client.Flags) (*doctor.Facts, error) {
	facts := &doctor.Facts{}
	var status report.Cluster
	switch err := c.GetStatus(ctx, report.ClusterPath, &status); {
	case err == nil:
		facts.Status = &status
	case client.IsAuthorizationError(err):
		facts.StatusError = "you need Describe on the cluster"
	case errors.Is(err, client.ErrStatusUnsupported):
		return nil, fmt.Errorf("%s has no cluster status: it is an older Strandline or another kind of broker", c.Bootstrap)
	default:
		return nil, err
	}
	if facts.Status != nil {
		readTier(ctx, c, facts)
	}
	if len(status.Mirrors) > 0 {
		readMirrors(ctx, c, facts)
	}
	err := c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		r := reader{conn: conn, facts: facts, stepTimeout: c.Timeout / steps}
		return r.read(ctx)
	})
	if err == nil {
		readRefusedClients(ctx, c, facts)
	}
	// An interrupted run is no report with unchecked parts.
	return facts, cmp.Or(err, ctx.Err())
}

func readTier(ctx context.Context, c *client.Flags, facts *doctor.Facts) {
	var tier report.Tier
	err := c.GetStatus(ctx, report.TierHealthPath, &tier)
	if errors.Is(err, client.ErrStatusUnsupported) {
		err = c.GetJSON(ctx, report.TierPath, &tier)
	}
	if err != nil {
		facts.TierError = reasonOf(err)
		return
	}
	facts.Tier = &tier
}

func readMirrors(ctx context.Context, c *client.Flags, facts *doctor.Facts) {
	var all report.Mirrors
	if err := c.GetStatus(ctx, report.MirrorsPath, &all); err != nil {
		facts.MirrorsError = reasonOf(err)
	}
	facts.Mirrors = all.Mirrors
}

// reader fills in the facts beside the status.
type reader struct {
	conn        *client.Connection
	facts       *doctor.Facts
	stepTimeout time.Duration
}

func (r reader) read(ctx context.Context) error {
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations = true
	// The client has put a seed that answers first. Any other broker may be one that does not.
	seed := r.conn.SeedBrokers()[0]
	meta, err := req.RequestWith(ctx, seed)
	if err != nil {
		return err
	}
	r.facts.Nodes = listNodes(r.facts.Status, meta)
	r.readTopics(ctx, seed, meta)
	r.readACLs(ctx, seed)
	r.readNodeConfigs(ctx, seed)
	return nil
}

// listNodes prefers the status, because Metadata leaves out controllers and stopped brokers.
func listNodes(status *report.Cluster, meta *kmsg.MetadataResponse) (nodes []doctor.Node) {
	if status == nil {
		for _, b := range meta.Brokers {
			n := doctor.Node{ID: cluster.BrokerID(b.NodeID), Broker: true}
			if b.Rack != nil {
				n.Rack = *b.Rack
			}
			nodes = append(nodes, n)
		}
		slices.SortFunc(nodes, func(a, b doctor.Node) int { return int(a.ID - b.ID) })
		return nodes
	}
	for _, s := range status.Nodes {
		n := doctor.Node{
			ID:         s.ID,
			Broker:     slices.Contains(s.Roles, config.RoleBroker) || s.Replicas > 0,
			Controller: slices.Contains(s.Roles, config.RoleController),
			Rack:       s.Rack,
		}
		if !s.Answers {
			n.ConfigError = noAnswer
		}
		nodes = append(nodes, n)
	}
	return nodes
}

const (
	noAnswer             = "no answer"
	needsDescribeConfigs = "you need DescribeConfigs on the cluster"
)

// reasonOf says why a request failed.
func reasonOf(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return noAnswer
	}
	return client.DescribeError(err)
}
