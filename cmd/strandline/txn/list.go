package txn

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/units"
	"strandline/admin/usage"
)

// txnIDWidthMax keeps one huge id from widening every row of the table.
const txnIDWidthMax = 160

// Row is one transactional id in txn list and txn describe.
type Row struct {
	ID            string `json:"transactionalId"`
	State         string `json:"state"`
	Coordinator   int32  `json:"coordinator"`
	ProducerID    int64  `json:"producerId"`
	ProducerEpoch int16  `json:"producerEpoch"`
	TimeoutMs     int32  `json:"timeoutMs"`
	// The fields below describe the open transaction, if there is one.
	StartTimeMs output.Known     `json:"startTimeMs"`
	DurationMs  output.Known     `json:"durationMs"`
	Partitions  []TopicPartition `json:"partitions"`
}

type TopicPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func txnRowOf(d kadm.DescribedTransaction) Row {
	row := Row{
		ID: d.TxnID, State: d.State, Coordinator: d.Coordinator, ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch,
		TimeoutMs: d.TimeoutMillis, Partitions: []TopicPartition{},
	}
	if d.StartTimestamp >= 0 && slices.Contains(txnOpenStates, d.State) {
		row.StartTimeMs, row.DurationMs = output.KnownTo(d.StartTimestamp), output.KnownTo(max(0, time.Now().UnixMilli()-d.StartTimestamp))
	}
	for _, t := range d.Topics.Sorted() {
		for _, p := range t.Partitions {
			row.Partitions = append(row.Partitions, TopicPartition{t.Topic, p})
		}
	}
	return row
}

func openFor(r Row) string {
	if !r.DurationMs.OK {
		return "-"
	}
	return units.Millis(r.DurationMs.N)
}

type txnListFlags struct {
	*client.Flags
	states    []string
	producers []int64
	olderThan time.Duration
	pattern   string
}

func newTxnList(c *client.Flags) *cobra.Command {
	f := &txnListFlags{Flags: c}
	cmd := &cobra.Command{
		Use: "list", Short: "List the transactional ids with their state", Args: usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context()) },
	}
	fl := cmd.Flags()
	fl.StringSliceVar(&f.states, "state", nil, "ids in this state only ("+strings.Join(txnStates, ", ")+"); comma-separated or repeated")
	fl.Int64SliceVar(&f.producers, "producer-id", nil, "ids with this producer `id` only; comma-separated or repeated")
	fl.Var((*usage.AgeFlag)(&f.olderThan), "older-than", "transactions that have been open for longer than this only, as in 5m")
	fl.StringVar(&f.pattern, "pattern", "", "ids that match this regular expression as a whole only, as in 'billing-.*'")
	usage.CompleteWith(cmd, "state", txnStates...)
	return cmd
}

func (f *txnListFlags) filter() (kmsg.ListTransactionsRequest, error) {
	req := kmsg.NewListTransactionsRequest()
	if _, err := regexp.Compile(f.pattern); err != nil {
		return req, usage.Errorf("--pattern %s: %w", output.ShellWord(f.pattern), err)
	}
	if f.pattern != "" {
		req.TransactionalIDPattern = &f.pattern
	}
	states, err := usage.OneOf("--state", f.states, txnStates)
	if f.olderThan > 0 {
		req.DurationFilterMillis = f.olderThan.Milliseconds()
		if len(states) == 0 { // the broker's filter also passes transactions that have ended
			states = txnOpenStates
		}
	}
	req.StateFilters, req.ProducerIDFilters = states, f.producers
	return req, err
}

// Open returns the transactions that their coordinators hold open. With an error, it
// returns those of the coordinators that answered.
func Open(ctx context.Context, c *client.Flags) ([]Row, error) {
	filter := kmsg.NewListTransactionsRequest()
	filter.StateFilters = txnOpenStates
	return list(ctx, c, filter)
}

func list(ctx context.Context, c *client.Flags, filter kmsg.ListTransactionsRequest) (rows []Row, err error) {
	var found []kadm.DescribedTransaction
	err = withTxns(ctx, c, func(ctx context.Context, conn *client.Connection) (err error) {
		found, err = findTxns(ctx, conn, filter)
		return err
	})
	for _, d := range found {
		// The state may have changed since the id was listed.
		if len(filter.StateFilters) == 0 || slices.Contains(filter.StateFilters, d.State) {
			rows = append(rows, txnRowOf(d))
		}
	}
	return rows, err
}

// run prints the ids of the coordinators that answer, and fails if any does not.
func (f *txnListFlags) run(ctx context.Context) error {
	filter, err := f.filter()
	if err != nil {
		return err
	}
	rows, err := list(ctx, f.Flags, filter)
	if err != nil && len(rows) == 0 {
		return err
	}
	if f.JSON() {
		return cmp.Or(output.PrintJSON(rows), err)
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "transactional id\tstate\topen for\tpartitions\tproducer id\tcoordinator")
	for _, r := range rows {
		id := []rune(output.Shown(r.ID))
		if len(id) > txnIDWidthMax {
			id = append(id[:txnIDWidthMax], []rune("... (see -o json)")...)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\n", string(id), r.State, openFor(r), len(r.Partitions), r.ProducerID, r.Coordinator)
	}
	return cmp.Or(w.Flush(), err)
}

func newTxnDescribe(c *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use: "describe ID", Short: "Show a transactional id's state, timeout and partitions", Args: oneTxnID,
		RunE: func(cmd *cobra.Command, args []string) error {
			return withTxns(cmd.Context(), c, func(ctx context.Context, conn *client.Connection) error {
				d, err := describeTxn(ctx, conn, args[0])
				if err != nil {
					return err
				}
				return printTxn(c, d)
			})
		},
	}
}

func printTxn(c *client.Flags, d kadm.DescribedTransaction) error {
	r := txnRowOf(d)
	if c.JSON() {
		return output.PrintJSON([]Row{r})
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintf(w, "transactional id\t%s\nstate\t%s\ncoordinator\t%d\nproducer id\t%d\nproducer epoch\t%d\ntimeout\t%s\nopen for\t%s\n",
		output.Shown(r.ID), r.State, r.Coordinator, r.ProducerID, r.ProducerEpoch, units.Millis(int64(r.TimeoutMs)), openFor(r))
	if len(r.Partitions) > 0 {
		fmt.Fprintln(w, "\ntopic\tpartitions")
	}
	for _, t := range d.Topics.Sorted() {
		fmt.Fprintf(w, "%s\t%s\n", output.Shown(t.Topic), output.IDList(t.Partitions))
	}
	return w.Flush()
}
