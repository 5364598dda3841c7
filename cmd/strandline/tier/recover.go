package tier

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/progress"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/internal/cluster"
	"strandline/tiering/recovery"
)

func newTierRecover(c *client.Flags) *cobra.Command {
	var r recovery.Request
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Bring a lost cluster or chosen topics back from the object store",
		Long: "Bring a lost cluster or chosen topics back from the object store.\n\n" +
			"Without --execute, the command prints a plan and changes nothing.\n\n" +
			"An empty cluster with the old remote.store.url takes the store over, once the old cluster's claims\n" +
			"have run out. The cluster that owns the store mends the topics whose store is ahead of its metadata.\n" +
			"After --topic on a new cluster, a run without it restores the rest.\n" +
			"--topic also brings back a topic that was deleted within remote.recovery.window.ms.\n\n" +
			"After an interruption, run the command again. Recovered topics lose no records to retention or\n" +
			"compaction until `strandline tier resume`. --timeout bounds a wait without progress.",
		Example: "  strandline tier recover\n  strandline tier recover --execute\n  strandline tier recover --topic orders --execute",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usage.Errorf("name a topic with a flag, as in `strandline tier recover --topic %s`",
					output.ShellQuote(args[0]))
			}
			return tierRecover(cmd.Context(), c, r)
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&r.Names, "topic", nil, "recover only this `TOPIC`; may be given several times")
	f.BoolVar(&r.Execute, "execute", false, "carry the plan out")
	f.BoolVar(&r.AcceptLoss, "accept-loss", false,
		"go on without what the plan names as lost; consumers skip lost offsets")
	f.BoolVar(&r.AbandonUnrecovered, "leave-rest", false,
		"give up what the lost cluster had beside the topics of --topic, in this run or earlier ones")
	return cmd
}

func requestActionOnSeed(ctx context.Context, c *client.Flags, path string, into any) error {
	err := c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		return conn.RequestAction(ctx, conn.SeedBrokers()[0], path, into)
	})
	return withStoreHint(c, err)
}

// withStoreHint adds the object store to the causes of a timeout, because the broker's answer waits for the store.
func withStoreHint(c *client.Flags, err error) error {
	if explained, ok := errors.AsType[*client.ExplainedError](err); !ok || !explained.TimedOut {
		return err
	}
	return fmt.Errorf(
		"%w. A broker that runs may be waiting for the object store; see `%s`",
		err,
		c.Command("tier status"),
	)
}

func tierRecover(ctx context.Context, c *client.Flags, r recovery.Request) error {
	run, err := runAndPrintPlan(ctx, c, r, printRecoveryPlan)
	if err == nil && !c.JSON() {
		fmt.Fprintln(output.Stdout, takeoverNote(r, run.Plan)+nextStepsText(c, r, run.Plan))
	}
	return err
}

// runAndPrintPlan runs a recovery or an attachment, and prints its plan even if the run fails.
func runAndPrintPlan(
	ctx context.Context, c *client.Flags, r recovery.Request, printPlan func(io.Writer, *recovery.Plan) error,
) (recovery.Progress, error) {
	run, err := pollRecoveryUntilDone(ctx, c, r)
	if err != nil {
		return run, err
	}
	switch {
	case run.Plan == nil:
	case c.JSON():
		err = json.NewEncoder(output.Stdout).Encode(struct {
			*recovery.Plan
			Executed bool `json:"executed"`
		}{run.Plan, r.Execute && run.State == recovery.Done})
	default:
		err = printPlan(output.Stdout, run.Plan)
	}
	if run.State == recovery.Failed {
		return run, errors.New(run.Error)
	}
	return run, err
}

// pollRecoveryUntilDone polls a recovery run until it has ended. If the broker restarts, the next
// request continues the run.
func pollRecoveryUntilDone(ctx context.Context, c *client.Flags, r recovery.Request) (last recovery.Progress, _ error) {
	query := "?" + r.Query(cluster.NewUUID().String()).Encode()
	actionPath, planPath := recovery.RecoverPath, report.RecoveryPlanPath
	if r.Attach {
		actionPath, planPath = recovery.AttachPath, report.AttachPlanPath
	}
	ask := func(into any) error {
		if r.Execute {
			return requestActionOnSeed(ctx, c, actionPath+query, into)
		}
		return c.GetStatus(ctx, planPath+query, into)
	}
	bar := progress.Start(os.Stderr, "object", 0)
	defer bar.Stop()
	said := map[string]bool{"": true}
	for moved := time.Now(); ; {
		var now recovery.Progress
		if err := ask(&now); err != nil || now.State != recovery.Running {
			return now, explainLostConnection(c, r, err)
		}
		if now.Moves != last.Moves {
			moved = time.Now()
		} else if time.Since(moved) > c.Timeout {
			return now, fmt.Errorf("no progress for %s while %s; the broker goes on, and the same command follows it again",
				c.Timeout, now.Step)
		}
		last = now
		if !said[now.Step] && progress.TerminalColumns(os.Stderr) > 0 {
			said[now.Step] = true
			fmt.Fprintln(bar, now.Step)
		}
		if now.TotalBytes == 0 { // the run is still planning
			now.Objects, now.Bytes = now.ListedObjects, now.ListedBytes
		}
		bar.Items.Store(now.Objects)
		bar.Bytes.Store(now.Bytes)
		bar.Total.Store(now.TotalBytes)
	}
}

// explainLostConnection rewords the error for a connection that the broker closed during `tier recover --execute`. Each
// poll opens a new connection, so kgo would misreport the failure as a missing SASL login.
func explainLostConnection(c *client.Flags, r recovery.Request, err error) error {
	if !r.Execute || !errors.As(err, new(*kgo.ErrFirstReadEOF)) {
		return err
	}
	return fmt.Errorf("the broker closed the connection, and may have stopped; once it answers, continue with `%s`",
		recoverCommandLine(c, r))
}

// recoverCommandLine returns the command line that executes r.
func recoverCommandLine(c *client.Flags, r recovery.Request) string {
	words := []string{r.Command()}
	for _, name := range r.Names {
		words = append(words, "--topic", output.ShellQuote(name))
	}
	if r.AsOfMs != 0 {
		words = append(words, "--as-of", time.UnixMilli(r.AsOfMs).UTC().Format(time.RFC3339Nano))
	}
	if r.Writable {
		words = append(words, "--writable")
	}
	if r.AcceptLoss {
		words = append(words, "--accept-loss")
	}
	if r.AbandonUnrecovered {
		words = append(words, "--leave-rest")
	}
	return c.Command(strings.Join(append(words, "--execute"), " "))
}

func timeAndAgeText(verb string, unixMillis int64) string {
	if unixMillis == 0 {
		return "none"
	}
	at := time.UnixMilli(unixMillis)
	return fmt.Sprintf("%s %s, %s ago", verb, at.UTC().Format(time.RFC3339), time.Since(at).Round(time.Second))
}

func printRecoveryPlan(out io.Writer, p *recovery.Plan) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "store:", p.Store)
	if p.TakesOverFrom != "" {
		fmt.Fprintf(w, "owner: cluster %s, which loses the store to this one\n", p.TakesOverFrom)
	}
	ofLostCluster := p.TakesOverFrom != "" || p.Whole || p.Credentials+p.ACLs+p.Quotas > 0
	if ofLostCluster || (p.Groups > 0 && p.SnapshotMs != 0) {
		settings := "its users, ACLs and quotas are not part of this run"
		if p.Whole || p.Credentials+p.ACLs+p.Quotas > 0 {
			settings = fmt.Sprintf("%s, %s, %s", output.Pluralize(int64(p.Credentials), "credential"),
				output.Pluralize(int64(p.ACLs), "ACL"), output.Pluralize(int64(p.Quotas), "quota"))
		}
		fmt.Fprintf(w, "snapshot: %s; %s\n", timeAndAgeText("written", p.SnapshotMs), settings)
	}
	if ofLostCluster || p.Groups > 0 {
		fmt.Fprintf(w, "group offsets: %s; %s\n",
			timeAndAgeText("last changed", p.OffsetsMs), output.Pluralize(int64(p.Groups), "group"))
	}
	if p.JournalMs != 0 {
		fmt.Fprintf(w, "journal: %s, unless the plan names a gap\n",
			timeAndAgeText("the records of covered topics return up to", p.JournalMs))
	}
	if len(p.Topics) > 0 {
		fmt.Fprintln(w, "\ntopic\tpartition\taction\tlog start\tremote end\tobjects\tsize")
	}
	for _, t := range p.Topics {
		for _, part := range t.Partitions {
			fmt.Fprintf(w, "%s\t%d\t%s\t%d\t%d\t%d\t%s\n", t.Name, part.Partition, t.Action, part.Start, part.End,
				part.Objects, output.SizeText(part.Bytes))
		}
	}
	printLossesAndWarnings(w, p)
	if p.TakesOverFrom != "" || p.Whole {
		fmt.Fprintln(w, transactionsNote)
	}
	return w.Flush()
}

// transactionsNote follows the plan for any lost cluster, because its snapshot does not say whether it ran transactions.
const transactionsNote = `note: transactional ids do not return, so a Flink job with an exactly-once sink cannot start from its old state.
  Give the sink a new uid, and start the job with execution.state-recovery.ignore-unclaimed-state=true, which
  also drops any other unmatched state. This is untested after a recovery. The job's offsets may lie past
  the end, so it may skip or repeat records. See "Flink" in docs/transactions.md.`

func printLossesAndWarnings(w io.Writer, p *recovery.Plan) {
	fmt.Fprintln(w)
	for _, loss := range p.Lost {
		fmt.Fprintln(w, "LOST:", loss.Text)
	}
	for _, f := range p.Findings {
		if f.Level != recovery.Detail {
			fmt.Fprintf(w, "%s: %s\n", f.Level, f.Text)
		}
	}
}

// takeoverNote returns a line about the brokers that have yet to read the store's new owner, or "".
func takeoverNote(r recovery.Request, p *recovery.Plan) string {
	if !r.Execute || p.TakesOverFrom == "" {
		return ""
	}
	return "For about 10 s, other brokers may still say that the store belongs to another cluster. Do not recover again.\n"
}

// nextStepsText tells the user what to do after a successful `tier recover`.
func nextStepsText(c *client.Flags, r recovery.Request, p *recovery.Plan) string {
	topics, unmarked := p.HiddenTopics, 0
	for _, t := range p.Topics {
		if t.Action == recovery.Unmark {
			unmarked++
		} else {
			topics++
		}
	}
	switch {
	case p.RestoredDisks && r.Execute:
		return "The cluster has caught up with the store. Nothing is deleted or compacted yet.\n" +
			"Check the warnings and the topics' retention, then run:\n  " + c.Command("tier resume")
	case p.RestoredDisks: // the plan has to be carried out even without topics
	case topics+unmarked == 0 && p.TakesOverFrom == "" && !p.Whole && !r.AbandonUnrecovered:
		return "No topic needs a recovery. Within remote.recovery.window.ms, --topic NAME brings back a deleted topic.\n" +
			"For records that retention, a trim or compaction has removed, " +
			"see --as-of in `strandline topic restore --help`."
	case r.Execute && topics == 0 && p.TakesOverFrom == "":
		return "The recovery is complete."
	case r.Execute:
		return fmt.Sprintf("Recovered %s. Only uploaded records return. Nothing recovered is deleted or compacted yet.\n"+
			"Check the records and the retention, then run:\n  %s",
			output.Pluralize(int64(topics), "topic"), c.Command("tier resume"))
	}
	r.AcceptLoss = len(p.Lost) > 0
	lead := "To carry this plan out"
	if r.AcceptLoss {
		lead = "First put back what the plan names as lost, if you have a copy, and plan again.\nTo go on without it"
	}
	if unmarked > 0 && topics == 0 && !p.RestoredDisks && !p.Whole {
		return "Nothing was changed. This plan interrupts no client. To carry it out, run:\n  " + recoverCommandLine(c, r)
	}
	return "Only uploaded records return. Partitions may end at different moments, so a transaction may return in part.\n" +
		"An application's input may count as processed although its output is lost. The last deletions may be undone.\n" +
		"Nothing was changed. " + lead + ", run:\n  " + recoverCommandLine(
		c,
		r,
	)
}
