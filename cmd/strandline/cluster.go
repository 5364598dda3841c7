package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/cmd/report"
	"strandline/metadata/cluster"
	"strandline/metadata/peer"
)

func newCluster(c *clientFlags) *cobra.Command {
	cmd := parentOf(&cobra.Command{Use: "cluster", Short: "Show the cluster's state, elect leaders and change its members"})
	c.add(cmd)
	cmd.AddCommand(newClusterStatus(c), newClusterElect(c), newAddVoter(c), newRemoveVoter(c), newForget(c))
	return cmd
}

func newClusterStatus(c *clientFlags) *cobra.Command {
	var check bool
	cmd := &cobra.Command{
		Use: "status", Short: "Show the nodes, the controller and the partitions that need attention", Args: exactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := c.clusterStatus(cmd.Context())
			switch {
			case err != nil:
			case c.json():
				err = printJSON([]*report.Cluster{status})
			default:
				err = c.printCluster(os.Stdout, status)
			}
			if err == nil && check {
				err = unhealthy(status)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "exit with 1 unless there is a quorum, every voter has joined, every node is active, no log directory is full and every replica is in sync")
	return cmd
}

// unhealthy returns the first reason not to stop a node now, or nil. The note of an
// active node is no reason: it may be momentary, as after a topic is created.
func unhealthy(s *report.Cluster) error {
	if !s.Quorum {
		return errors.New("not healthy: there is no quorum")
	}
	for _, n := range s.Nodes {
		if n.State != report.Active {
			return fmt.Errorf("not healthy: node %d is %s", n.ID, n.State)
		}
		if n.VoteLost {
			return fmt.Errorf("not healthy: node %d cannot vote yet", n.ID)
		}
		if len(n.Unreached) > 0 {
			return fmt.Errorf("not healthy: node %d: %s", n.ID, report.BrokenLinks(n.Unreached))
		}
	}
	if len(s.MissingVoters) > 0 {
		return errors.New("not healthy: " + missingVoters(s))
	}
	if len(s.Partitions) > 0 {
		return fmt.Errorf("not healthy: %s not in sync or moving", counted(int64(len(s.Partitions)), "partition"))
	}
	if note := fullDisk(s); note != "" {
		return errors.New("not healthy: " + note)
	}
	return nil
}

// fullDisk describes the first node that has a full log directory, or returns "".
func fullDisk(s *report.Cluster) string {
	for _, n := range s.Nodes {
		if full := n.FullDirs(); len(full) > 0 {
			return fmt.Sprintf("node %d: %s", n.ID, shown(strings.Join(full, "; ")))
		}
	}
	return ""
}

func (c *clientFlags) clusterStatus(ctx context.Context) (*report.Cluster, error) {
	get := c.getPage
	if c.admin != "" {
		get = c.getFromAdmin
	}
	return c.statusFrom(ctx, get)
}

func (c *clientFlags) statusFrom(ctx context.Context, get func(context.Context, string, any) error) (*report.Cluster, error) {
	var status report.Cluster
	switch err := get(ctx, report.ClusterPath, &status); {
	case errors.Is(err, errNoPage):
		return nil, fmt.Errorf("%s has no cluster status: it is an older Strandline or another kind of broker", c.bootstrap)
	case err != nil:
		return nil, err
	}
	return &status, nil
}

// confirmedStatus is clusterStatus for commands that change the cluster.
func (c *clientFlags) confirmedStatus(ctx context.Context) (*report.Cluster, error) {
	// The change goes to the bootstrap server, so the status has to come from there.
	s, err := c.statusFrom(ctx, c.getPage)
	if err == nil && !s.Quorum {
		err = &kafkaError{kafka: kerr.NotController, sentence: "nothing was changed: " + noQuorum(s)}
	}
	return s, err
}

// whyHungUp asks a node why it has hung up on this client. It returns nil if no
// node answers at address.
func whyHungUp(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	mesh := peer.New(peer.TCP{}, peer.Identity{Node: cluster.NoBroker, Version: version})
	defer mesh.Close()
	node, err := peer.Call[report.Probed](ctx, mesh, peer.Endpoint{Node: cluster.NoBroker, Address: address}, report.ProbeMethod, report.Probe{})
	if err == nil && !node.Serving {
		return &serverError{fmt.Errorf("%s: node %d at %s runs but serves no clients: %s. A node cannot start while there is no quorum; see its log",
			kerr.BrokerNotAvailable.Message, node.Node, address, cmp.Or(strings.Join(node.Reasons, "; "), "it is starting"))}
	}
	if err == nil {
		return &serverError{fmt.Errorf("node %d takes no clients at %s; if that is its controller listener, give -b a broker's client listener", node.Node, address)}
	}
	return nil
}
