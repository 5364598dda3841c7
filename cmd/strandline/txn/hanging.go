package txn

import (
	"context"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/units"
	"strandline/admin/usage"
	"strandline/internal/cluster"
)

// openTxn is a transaction that is open on one partition.
type openTxn struct {
	kadm.DescribedProducer
	owner kadm.DescribedTransaction // zero if no coordinator knows the producer
}

// hanging reports whether no coordinator is going to end the transaction.
func (t openTxn) hanging() bool { return !t.owner.Topics.Lookup(t.Topic, t.Partition) }

// openProducers returns the producers that have a transaction open on the partitions.
func openProducers(ctx context.Context, conn *client.Connection, partitions kadm.TopicsSet) (open []kadm.DescribedProducer, err error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	described, err := conn.Admin().DescribeProducers(ctx, partitions)
	if err != nil {
		return nil, fmt.Errorf("describing producers: %w", client.OfOneBroker(err))
	}
	var failed output.Failures
	for _, p := range described.SortedPartitions() {
		if p.Err != nil {
			failed.Add(p.Topic, p.Partition, p.Err)
		}
	}
	return slices.DeleteFunc(described.SortedProducers(), func(p kadm.DescribedProducer) bool { return p.CurrentTxnStartOffset < 0 }), failed.Err()
}

// openTxns returns the transactions that were open both before and after the
// coordinators answered. One that ends in between would otherwise seem to hang.
func openTxns(ctx context.Context, conn *client.Connection, partitions kadm.TopicsSet) (open []openTxn, err error) {
	before, err := openProducers(ctx, conn, partitions)
	if err != nil || len(before) == 0 {
		return nil, err
	}
	type start struct {
		TopicPartition
		offset int64
	}
	filter, affected, seen := kmsg.NewListTransactionsRequest(), kadm.TopicsSet{}, map[start]bool{}
	for _, p := range before {
		filter.ProducerIDFilters = append(filter.ProducerIDFilters, p.ProducerID)
		affected.Add(p.Topic, p.Partition)
		seen[start{TopicPartition{p.Topic, p.Partition}, p.CurrentTxnStartOffset}] = true
	}
	slices.Sort(filter.ProducerIDFilters)
	filter.ProducerIDFilters = slices.Compact(filter.ProducerIDFilters)
	found, err := findTxns(ctx, conn, filter)
	if err != nil {
		return nil, err
	}
	owners := map[int64]kadm.DescribedTransaction{}
	for _, d := range found {
		owners[d.ProducerID] = d
	}
	after, err := openProducers(ctx, conn, affected)
	for _, p := range after {
		if seen[start{TopicPartition{p.Topic, p.Partition}, p.CurrentTxnStartOffset}] {
			open = append(open, openTxn{p, owners[p.ProducerID]})
		}
	}
	return open, err
}

// partitionChoice selects partitions. An empty topic and negative numbers select all.
type partitionChoice struct {
	topic             string
	partition, leader int32
}

func (c partitionChoice) openTxns(ctx context.Context, conn *client.Connection) ([]openTxn, error) {
	meta, err := conn.Admin().Metadata(ctx)
	if err != nil {
		return nil, err
	}
	if c.leader >= 0 && !slices.Contains(meta.Brokers.NodeIDs(), c.leader) {
		return nil, &client.ExplainedError{Err: fmt.Errorf("%s: broker %d is not running; see `strandline cluster status`", kerr.BrokerNotAvailable.Message, c.leader)}
	}
	if c.topic != "" {
		t, err := client.OneTopic(meta.Topics, c.topic)
		if err != nil {
			return nil, err
		}
		if int(c.partition) >= len(t.Partitions) {
			return nil, client.UnknownPartition(c.topic, c.partition, len(t.Partitions))
		}
		meta.Topics = kadm.TopicDetails{c.topic: t}
	}
	chosen := kadm.TopicsSet{}
	meta.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Topic == cluster.TransactionsTopic || c.partition >= 0 && p.Partition != c.partition || c.leader >= 0 && p.Leader != c.leader {
			return
		}
		if chosen.Add(p.Topic, p.Partition); p.Leader < 0 {
			err = &client.KafkaError{Kafka: kerr.LeaderNotAvailable, Sentence: fmt.Sprintf("topic %s partition %d has no leader; see `strandline cluster status`", p.Topic, p.Partition)}
		}
	})
	if err != nil {
		return nil, err
	}
	return openTxns(ctx, conn, chosen)
}

type txnHangingFlags struct {
	*client.Flags
	partitionChoice
	olderThan time.Duration
	check     bool
}

func newTxnFindHanging(c *client.Flags) *cobra.Command {
	f := &txnHangingFlags{Flags: c}
	cmd := &cobra.Command{
		Use: "find-hanging", Short: "Find open transactions that no coordinator is going to end", Args: usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context()) },
	}
	fl := cmd.Flags()
	fl.StringVar(&f.topic, "topic", "", "search this topic only")
	fl.Int32Var(&f.partition, "partition", -1, "search this partition of --topic only (-1: all)")
	fl.Int32Var(&f.leader, "broker-id", -1, "search the partitions that this broker leads only (-1: all)")
	fl.Var((*usage.AgeFlag)(&f.olderThan), "older-than", "transactions whose last record is older than this only, as in 15m")
	fl.BoolVar(&f.check, "check", false, "exit with 1 if a transaction hangs")
	return cmd
}

// Hanging is one line of txn find-hanging.
type Hanging struct {
	TopicPartition
	StartOffset      int64  `json:"startOffset"`
	ProducerID       int64  `json:"producerId"`
	ProducerEpoch    int16  `json:"producerEpoch"`
	CoordinatorEpoch int32  `json:"coordinatorEpoch"`
	LastTimestamp    int64  `json:"lastTimestamp"`
	ID               string `json:"transactionalId"` // empty if unknown
}

// AbortArgs returns the command that aborts the transaction, without the program's name.
func (r Hanging) AbortArgs() string {
	return fmt.Sprintf("txn abort --topic %s --partition %d --start-offset %d", output.ShellWord(r.Topic), r.Partition, r.StartOffset)
}

// FindHanging searches all partitions for hanging transactions.
func FindHanging(ctx context.Context, conn *client.Connection) ([]Hanging, error) {
	return partitionChoice{partition: -1, leader: -1}.hanging(ctx, conn)
}

func (c partitionChoice) hanging(ctx context.Context, conn *client.Connection) (rows []Hanging, err error) {
	open, err := c.openTxns(ctx, conn)
	if err != nil {
		return nil, err
	}
	for _, t := range open {
		if t.hanging() {
			rows = append(rows, Hanging{
				TopicPartition: TopicPartition{t.Topic, t.Partition}, StartOffset: t.CurrentTxnStartOffset, ProducerID: t.ProducerID,
				ProducerEpoch: t.ProducerEpoch, CoordinatorEpoch: t.CoordinatorEpoch, LastTimestamp: t.LastTimestamp, ID: t.owner.TxnID,
			})
		}
	}
	return rows, nil
}

func (f *txnHangingFlags) run(ctx context.Context) error {
	if f.partition >= 0 && f.topic == "" {
		return usage.Errorf("--partition %d: name its topic with --topic", f.partition)
	}
	if err := usage.CheckPartition(f.partition); err != nil {
		return err
	}
	var rows []Hanging
	err := withTxns(ctx, f.Flags, func(ctx context.Context, conn *client.Connection) (err error) {
		rows, err = f.hanging(ctx, conn)
		return err
	})
	if err != nil {
		return err
	}
	rows = slices.DeleteFunc(rows, func(r Hanging) bool {
		return f.olderThan != 0 && time.Since(time.UnixMilli(r.LastTimestamp)) <= f.olderThan
	})
	if err := f.print(rows); err != nil || !f.check || len(rows) == 0 {
		return err
	}
	return fmt.Errorf("found %s", output.Counted(int64(len(rows)), "hanging transaction"))
}

func (f *txnHangingFlags) print(rows []Hanging) error {
	if f.JSON() {
		return output.PrintJSON(rows)
	}
	if len(rows) == 0 {
		_, err := fmt.Fprintln(output.Stdout, "no hanging transactions")
		return err
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "topic\tpartition\tstart offset\tproducer id\tproducer epoch\tlast record\ttransactional id")
	for _, r := range rows {
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%d\t%s ago\t%s\n", r.Topic, r.Partition, r.StartOffset, r.ProducerID, r.ProducerEpoch,
			units.Millis(time.Now().UnixMilli()-r.LastTimestamp), output.OrDash(output.Shown(r.ID)))
	}
	fmt.Fprintln(w, "\nTo abort:")
	for _, r := range rows {
		fmt.Fprintf(w, "  strandline txn abort -b %s --topic %s --partition %d --start-offset %d\n", output.ShellWord(f.Bootstrap), r.Topic, r.Partition, r.StartOffset)
	}
	return w.Flush()
}
