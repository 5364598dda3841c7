package topic

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/output"
	ops "strandline/admin/topic"
	"strandline/admin/usage"
)

const reassignHelp = `Move partitions to brokers or a log directory of your choice, or cancel their moves.

The command returns once the moves have begun. ` + "`cluster status`" + ` shows those between
brokers. An old replica stays until the new one is in sync. To stop a rebalance or a
drain, use that command's --cancel.`

// reassignment holds the arguments of `topic reassign`.
type reassignment struct {
	topic      string
	partitions []int32
	replicas   []int32
	rate       string
	cancel     bool
	logDir     string
	node       int32
}

func newReassignCommand(c *client.Flags) *cobra.Command {
	var r reassignment
	cmd := &cobra.Command{
		Use:   "reassign NAME",
		Short: "Move partitions to brokers or a log directory of your choice",
		Long:  reassignHelp,
		Example: "  strandline topic reassign orders --partition 0 --replicas 4,2,3\n" +
			"  strandline topic reassign orders --partition 0 --node 4 --log-dir /disk2/logs\n" +
			"  strandline topic reassign orders --cancel",
		Args: usage.ExactArgs(1, "one topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.topic = args[0]
			if err := r.checkFlags(cmd.Flags().Changed("node")); err != nil {
				return err
			}
			return r.run(cmd.Context(), c)
		},
	}
	fl := cmd.Flags()
	fl.Int32SliceVar(&r.partitions, "partition", nil,
		"the partition with this `NUMBER`; comma-separated or repeated (default for --cancel: all)")
	fl.Int32SliceVar(&r.replicas, "replicas", nil, "the `IDS` of all its brokers, with the preferred leader first")
	fl.StringVar(&r.rate, "rate", "", "the most `BYTES` a second, such as 20MiB, that each broker copies for --replicas")
	fl.BoolVar(&r.cancel, "cancel", false, "cancel the moves between brokers, and keep the old replicas")
	fl.StringVar(&r.logDir, "log-dir", "", "move the replica on --node to this `PATH`, one of its log.dirs")
	fl.Int32Var(&r.node, "node", 0, "the `ID` of the broker for --log-dir")
	return cmd
}

func (r *reassignment) checkFlags(hasNode bool) error {
	actions := 0
	for _, given := range []bool{len(r.replicas) > 0, r.logDir != "", r.cancel} {
		if given {
			actions++
		}
	}
	switch {
	case actions != 1:
		return usage.Errorf("give one of --replicas, --log-dir and --cancel")
	case !r.cancel && len(r.partitions) == 0:
		return usage.Errorf("name the partitions to move with --partition")
	case hasNode != (r.logDir != ""):
		return usage.Errorf("--log-dir and --node go together")
	case r.rate != "" && len(r.replicas) == 0:
		return usage.Errorf("--rate goes with --replicas")
	}
	return nil
}

func (r *reassignment) run(ctx context.Context, c *client.Flags) error {
	rate, err := usage.ParseRate(cmp.Or(r.rate, "0"))
	if err != nil {
		return err
	}
	detail, err := c.FindTopic(ctx, r.topic)
	if err != nil {
		return err
	}
	for _, p := range r.partitions {
		found, ok := detail.Partitions[p]
		if !ok {
			return client.UnknownPartitionError(r.topic, p, len(detail.Partitions))
		}
		if r.logDir != "" && !slices.Contains(found.Replicas, r.node) {
			return fmt.Errorf("node %d has no replica of %s-%d", r.node, r.topic, p)
		}
	}
	var accepted []int32
	err = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) (err error) {
		switch {
		case r.cancel:
			accepted, err = r.cancelMoves(ctx, conn)
		case r.logDir != "":
			accepted, err = r.moveToLogDir(ctx, conn)
		default:
			accepted, err = r.moveToBrokers(ctx, conn, rate)
		}
		return err
	})
	if err == nil && len(accepted) == 0 {
		c.Notef("there is no move to cancel")
	}
	outcome := "moves to " + cmp.Or(r.logDir, "brokers "+output.IDList(r.replicas))
	if r.cancel {
		outcome = "keeps its old replicas"
	}
	for _, p := range accepted {
		line := fmt.Sprintf("%s-%d %s", r.topic, p, outcome)
		err = cmp.Or(err, c.Print(map[string]any{"topic": r.topic, "partition": p, "cancelled": r.cancel}, line))
	}
	return err
}

func (r *reassignment) moveToBrokers(ctx context.Context, conn *client.Connection, rate int64) (_ []int32, err error) {
	if r.rate != "" {
		defer func() { err = cmp.Or(err, clearMoveRateOfIdleTopics(ctx, conn, []string{r.topic})) }()
		if err := setReassignmentRate(ctx, conn, []string{r.topic}, rate); err != nil {
			return nil, err
		}
	}
	var req kadm.AlterPartitionAssignmentsReq
	for _, p := range r.partitions {
		req.Assign(r.topic, p, r.replicas)
	}
	return submitAssignments(ctx, conn, req)
}

func (r *reassignment) cancelMoves(ctx context.Context, conn *client.Connection) ([]int32, error) {
	layout, err := readLayout(ctx, conn)
	if err != nil {
		return nil, err
	}
	var req kadm.AlterPartitionAssignmentsReq
	for _, p := range layout.partitions {
		if p.topic == r.topic && p.moving && (len(r.partitions) == 0 || slices.Contains(r.partitions, p.partition)) {
			req.CancelAssign(p.topic, p.partition)
		}
	}
	return submitAssignments(ctx, conn, req)
}

// submitAssignments returns the partitions that the controller accepted, even with an error.
func submitAssignments(
	ctx context.Context, conn *client.Connection, req kadm.AlterPartitionAssignmentsReq,
) (accepted []int32, _ error) {
	results, err := conn.Admin().AlterPartitionAssignments(ctx, req)
	var failed output.Failures
	for _, p := range results.Sorted() {
		if p.Err != nil {
			failed.Add(p.Topic, p.Partition, ops.ErrorWithBrokerMessage(p.Topic, p.Err, p.ErrMessage))
		} else {
			accepted = append(accepted, p.Partition)
		}
	}
	return accepted, cmp.Or(err, failed.Err())
}

func (r *reassignment) moveToLogDir(ctx context.Context, conn *client.Connection) (accepted []int32, _ error) {
	var set kadm.TopicsSet
	set.Add(r.topic, r.partitions...)
	results, err := conn.Admin().AlterBrokerReplicaLogDirs(ctx, r.node, kadm.AlterReplicaLogDirsReq{r.logDir: set})
	var failed output.Failures
	for _, p := range results.Sorted() {
		if p.Err != nil {
			failed.Add(p.Topic, p.Partition, p.Err)
		} else {
			accepted = append(accepted, p.Partition)
		}
	}
	return accepted, cmp.Or(err, failed.Err())
}
