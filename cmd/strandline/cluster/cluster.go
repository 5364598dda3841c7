package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	ops "strandline/admin/cluster"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
)

func Command(c *client.Flags) *cobra.Command {
	cmd := usage.AsCommandGroup(&cobra.Command{
		Use:   "cluster",
		Short: "Show the cluster's state, elect leaders, move replicas and change its members and configs",
	})
	c.AddTo(cmd)
	cmd.AddCommand(newClusterStatus(c), newClusterElect(c), newRebalance(c), newDrain(c), newAddVoter(c),
		newRemoveVoter(c), newForgetCommand(c), newLogLevel(c))
	cmd.AddCommand(newConfigCommand(c), newFeatureCommand(c), newLoad(c), newClients(c), newEvents(c),
		newForceQuorum(c))
	return cmd
}

const statusHelp = `Show the nodes, the controller and the partitions that need attention.

The first line has the worst cause. "Not healthy" and "Moving replicas" fail --check, and
"Needs attention" does not. The row "restarts" names up to five topics that need all their
replicas for a write, and so refuse writes during a rolling restart. It does not fail --check.
In JSON it is needAllReplicas. For other standing risks, run "strandline doctor".

The command tries each serving broker's address for up to two seconds. It warns on standard
error if one cannot be reached from here, or if brokers share one. That does not fail --check.

In JSON, underReplicated, underMinIsr, offline and moving are counts, and partitions has the
details. Without a quorum, quorum is false and controller is -1. moves is there while a
rebalance or a drain runs. loadRun is the latest rebalance by load, and autoBalance says why
auto.rebalance.by=load does or does not act. A node's fields include:

  state            active, starting, stopping, fenced or unreachable
  findings         the parts of its note, each with code, text and any topics
  uptimeSeconds    how long its process has run
  drain            draining or drained
  full             its log directories that refuse writes until they have room
  replicaLimit     how many replicas it takes
  replicasCounted  how many count against that limit`

func newClusterStatus(c *client.Flags) *cobra.Command {
	var check, ignoreBad bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the nodes, the controller and the partitions that need attention",
		Long:  statusHelp,
		Args:  usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := clusterStatus(cmd.Context(), c)
			if err != nil {
				return err
			}
			c.WarnOfBrokerAddresses(cmd.Context(), status.Nodes)
			if c.JSON() {
				err = output.PrintJSON([]*report.Cluster{status})
			} else {
				err = printCluster(c, output.Stdout, status)
			}
			if err != nil || !check {
				return err
			}
			if ignoreBad {
				for i := range status.Nodes {
					status.Nodes[i].BadObjects, status.Nodes[i].BundleDeletionFails = 0, false
					status.Nodes[i].DamagedReplicas = 0
				}
			}
			return healthError(status)
		},
	}
	cmd.Flags().BoolVar(&check, "check", false,
		"exit with 1 unless there is a quorum, every voter has joined, every node is active, no log directory is full, no slow clock is known to refuse writes, every replica is open, undamaged and in sync, none is moving and the object store needs no recovery and has no known bad object or undeletable bundle")
	cmd.Flags().BoolVar(&ignoreBad, "ignore-bad-objects", false,
		"let --check pass although objects in the store are damaged or missing, local segments are damaged, or bundles cannot be deleted, as for a rolling restart")
	return cmd
}

func clusterStatus(ctx context.Context, c *client.Flags) (*report.Cluster, error) {
	get := c.GetStatus
	if c.Admin != "" {
		get = c.GetFromAdmin
	}
	return fetchClusterStatusWith(ctx, c, get)
}

func fetchClusterStatusWith(
	ctx context.Context, c *client.Flags, get func(context.Context, string, any) error,
) (*report.Cluster, error) {
	var status report.Cluster
	switch err := get(ctx, report.ClusterPath, &status); {
	case errors.Is(err, client.ErrStatusUnsupported):
		return nil, fmt.Errorf("%s has no cluster status: it is an older Strandline or another kind of broker", c.Bootstrap)
	case err != nil:
		return nil, err
	}
	return &status, nil
}

// controllerConfirmedStatus fetches the cluster status before a change, and fails if there is no controller quorum.
func controllerConfirmedStatus(ctx context.Context, c *client.Flags) (*report.Cluster, error) {
	// Ask the bootstrap server and not the admin listener, because the change will be sent to the bootstrap server.
	s, err := fetchClusterStatusWith(ctx, c, c.GetStatus)
	if err == nil && !s.Quorum {
		err = &client.KafkaError{Kafka: kerr.NotController, Sentence: "nothing was changed: " + noQuorumText(s)}
	}
	return s, err
}

func healthError(s *report.Cluster) error {
	if t := ops.FirstProblem(s); t != nil {
		return errors.New("not healthy: " + t.Cause)
	}
	return nil
}
