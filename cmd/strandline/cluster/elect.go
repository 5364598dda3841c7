package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/broker/extension"
	"strandline/internal/cluster"
)

const electHelp = `Bring offline partitions back by making their longest surviving replica the
leader: the one with the highest last leader epoch, then the highest end offset.
Partitions that have a leader are left alone.

Records that only other replicas have are lost, even acknowledged ones, and their
offsets are used again. Run this only if no replica that was in sync will return.

A replica that does not answer may be the longest, so the command leaves its
partition offline unless --without gives that broker up.

  strandline cluster elect orders --partition 3 --dry-run
  strandline cluster elect --all --without 2`

type electFlags struct {
	*client.Flags
	partition   int32
	all, dryRun bool
	without     []int32
}

// election is one output row of `cluster elect`.
type election struct {
	Topic     string              `json:"topic"`
	Partition int32               `json:"partition"`
	Leader    cluster.BrokerID    `json:"leader"`
	LastEpoch cluster.LeaderEpoch `json:"lastEpoch"`
	EndOffset cluster.Offset      `json:"endOffset"`
	LostFrom  cluster.Offset      `json:"lostFrom"`
	HoleAt    *cluster.Offset     `json:"holeAt,omitempty"`
	Elected   bool                `json:"elected"`
	Protected bool                `json:"protected,omitempty"`

	nominee extension.LeaderCandidate
	// unread are the given-up brokers whose replicas cannot be read. longer are those that have records from LostFrom on,
	// which are of an older leader epoch.
	unread, longer []cluster.BrokerID
}

func newClusterElect(c *client.Flags) *cobra.Command {
	f := &electFlags{Flags: c}
	cmd := &cobra.Command{
		Use:   "elect TOPIC|--all",
		Short: "Elect the longest surviving replica of offline partitions",
		Long:  electHelp,
		Args:  usage.RequireTopicOrAllFlag(&f.all),
		RunE:  func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), args) },
	}
	cmd.Flags().Int32Var(&f.partition, "partition", -1, "only this partition of the topic (-1: all that are offline)")
	cmd.Flags().BoolVar(&f.all, "all", false, "the offline partitions of all topics")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the choice and change nothing")
	cmd.Flags().Int32SliceVar(&f.without, "without", nil,
		"give up the replicas on these `BROKERS` if they cannot be read; comma-separated")
	return cmd
}

func (f *electFlags) run(ctx context.Context, topics []string) error {
	if err := f.checkTarget(ctx, topics); err != nil {
		return err
	}
	status, err := controllerConfirmedStatus(ctx, f.Flags)
	if err != nil {
		return err
	}
	var elections []election
	var failed output.Failures
	for _, p := range status.Partitions {
		if !p.Offline() || (!f.all && p.Topic != topics[0]) || (f.partition >= 0 && p.Partition != f.partition) {
			continue
		}
		if e, err := chooseLeader(p, f.without); err != nil {
			failed.Add(p.Topic, p.Partition, err)
		} else {
			elections = append(elections, e)
		}
	}
	if len(elections) == 0 && failed.Err() == nil {
		f.Notef("nothing to elect: none of these partitions is offline")
	}
	if len(elections) > 0 && !f.dryRun {
		if err := f.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
			return runElections(ctx, conn, elections, &failed)
		}); err != nil {
			return err
		}
		elections = slices.DeleteFunc(elections, func(e election) bool { return !e.Elected })
	}
	return errors.Join(f.print(elections), failed.Err())
}

// checkTarget rejects a topic or partition that does not exist.
func (f *electFlags) checkTarget(ctx context.Context, topics []string) error {
	if f.all && f.partition >= 0 {
		return usage.Errorf("--partition needs a topic name in place of --all")
	}
	if err := usage.CheckPartition(f.partition); err != nil || f.all {
		return err
	}
	t, err := f.FindTopic(ctx, topics[0])
	if err == nil && int(f.partition) >= len(t.Partitions) {
		err = client.UnknownPartitionError(t.Topic, f.partition, len(t.Partitions))
	}
	return err
}

// chooseLeader picks the longest replica. It fails if a replica's length is unknown, unless its broker is in
// abandonedBrokers.
func chooseLeader(p report.Partition, abandonedBrokers []int32) (election, error) {
	best, unknown := p.Longest()
	if best == nil {
		return election{}, &client.KafkaError{Kafka: kerr.EligibleLeadersNotAvailable, Sentence: fmt.Sprintf(
			"no replica can lead; start one of the brokers %s, with an empty disk if its own is lost. If they run, follow the remedy in their logs instead",
			output.IDList(p.Replicas),
		)}
	}
	for _, c := range unknown {
		if !slices.Contains(abandonedBrokers, int32(c.Broker)) {
			return election{}, &client.KafkaError{Kafka: kerr.ReplicaNotAvailable, Sentence: fmt.Sprintf(
				"broker %d may have the longest log, but cannot take part (%s); bring it back, or give up its records with --without %[1]d",
				c.Broker,
				output.SafeText(c.Error),
			)}
		}
	}
	e := election{
		Topic:     p.Topic,
		Partition: p.Partition,
		Leader:    best.Broker,
		LastEpoch: best.LastEpoch,
		EndOffset: best.EndOffset,
		HoleAt:    best.HoleAt,
		Protected: p.Protected,
		LostFrom:  max(best.EndOffset, p.RemoteEndOffset),
		nominee: extension.LeaderCandidate{
			Leader:      best.Broker,
			BrokerEpoch: best.BrokerEpoch,
			LeaderEpoch: p.LeaderEpoch,
		},
	}
	for _, c := range p.Copies {
		if c.Error != "" {
			e.unread = append(e.unread, c.Broker)
		} else if c.EndOffset > e.LostFrom {
			e.longer = append(e.longer, c.Broker)
		}
	}
	return e, nil
}

// lossText says what is known of the records beyond the new leader's log and the tier. lost is the verb for a loss.
func (e election) lossText(lost string) string {
	switch {
	case len(e.longer) > 0:
		return fmt.Sprintf("the records from offset %d on %s, which an earlier leader wrote to %s",
			e.LostFrom, lost, output.NodesText(e.longer))
	case len(e.unread) > 0:
		return fmt.Sprintf("it is unknown whether there is more on %s; if so, those records from offset %d on %s",
			output.NodesText(e.unread), e.LostFrom, lost)
	}
	return fmt.Sprintf("no replica has records from offset %d on, and it is unknown whether any were written", e.LostFrom)
}

// runElections sends the elections and marks those that succeeded.
func runElections(ctx context.Context, conn *client.Connection, elections []election, failed *output.Failures) error {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType, req.TimeoutMillis = extension.ChosenLeaderElectionType, conn.Flags.TimeoutMillis()
	var nominees []byte
	for i, e := range elections {
		if i == 0 || elections[i-1].Topic != e.Topic {
			req.Topics, nominees = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: e.Topic}), nil
		}
		var err error
		if nominees, err = binary.Append(nominees, binary.BigEndian, e.nominee); err != nil {
			return err
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, e.Partition)
		t.UnknownTags.Set(extension.Tag, nominees)
	}
	resp, err := req.RequestWith(ctx, conn)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return err
	}
	var results []kmsg.ElectLeadersResponseTopicPartition
	for _, t := range resp.Topics {
		results = append(results, t.Partitions...)
	}
	if len(results) != len(elections) {
		return fmt.Errorf("the broker answered %d of %d elections", len(results), len(elections))
	}
	for i, r := range results {
		e := &elections[i]
		if e.Elected = r.ErrorCode == 0; !e.Elected {
			failed.Add(e.Topic, e.Partition, client.ResponseError(r.ErrorCode, r.ErrorMessage))
		}
	}
	return nil
}

func (f *electFlags) print(elections []election) error {
	if f.JSON() {
		return output.PrintJSON(elections)
	}
	verb, lost := "elected", "are lost"
	if f.dryRun {
		verb, lost = "would elect", "would be lost"
	}
	for _, e := range elections {
		notes := lostSegmentNote(e.HoleAt)
		if e.Protected {
			notes += "; topic " + e.Topic + " is protected, but deletion.protection does not stop an election"
		}
		_, err := fmt.Fprintf(output.Stdout,
			"%s-%d: %s broker %d (last epoch %s, end offset %d); %s%s\n",
			e.Topic, e.Partition, verb, e.Leader, output.IntUnlessNegative(int64(e.LastEpoch)), e.EndOffset,
			e.lossText(lost), notes)
		if err != nil {
			return err
		}
	}
	return nil
}

// lostSegmentNote returns a message suffix for a replica that is missing a segment at the given offset, or "" for nil.
func lostSegmentNote(at *cluster.Offset) string {
	if at == nil {
		return ""
	}
	return fmt.Sprintf("; this log lacks one or more segments from offset %d on, which consumers skip", *at)
}
