package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"strandline/admin/client"
	ops "strandline/admin/cluster"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/chans"
	"strandline/metadata/placement"
)

const byLoadHelp = "" +
	`With --by load, the plan relieves disks that are over 80% full, and then brings each broker's traffic
within 15% of the mean. It needs figures for a whole load.window.ms, and exits with 1 if --execute cannot
get them within a minute or --timeout. After a failover, such a run only finishes its running moves.

`

func (m *moveCommand) rebalanceByLoad(ctx context.Context, execute bool) error {
	plan, err := m.planByLoad(ctx, execute)
	if err != nil {
		return err
	}
	plan.Estimate = m.atOwnRate(plan.Estimate)
	r := rebalanceResult{RebalancePlan: plan, Executed: execute}
	switch lacks := output.SafeText(plan.Load.Lacks); {
	case len(plan.Brokers) == 1:
		r.Complete = execute
		verdict := ops.JudgeLoad(&plan, m.Command)
		return m.Print(r, strings.Join(append([]string{verdict.Headline}, verdict.Advice...), "\n"))
	case lacks != "" && execute:
		return fmt.Errorf("nothing was changed, because figures are missing: %s", lacks)
	case lacks != "":
		return m.Print(r, "There is no plan yet, because figures are missing: "+lacks+".\n"+
			"A replica is measured for a whole load.window.ms after a restart, a move or a change of leader.")
	case plan.Load.Running && !execute:
		return m.Print(r, "A rebalance by load is running. `"+m.Command("cluster status")+"` shows its progress.")
	case plan.Load.Running:
		m.Notef("a rebalance by load is running already, and keeps its plan")
	case !m.JSON():
		if err := printPlan(output.Stdout, &plan); err != nil {
			return err
		}
	}
	m.warnOfUnknownRoom(plan.UnknownRoom)
	if !execute {
		return m.printDryRun(r, "cluster rebalance --by load --execute")
	}
	if m.noWait {
		return m.Print(r, "The rebalance has begun. `"+m.Command("cluster status")+"` shows its progress.")
	}
	if err := m.awaitLoadRun(ctx, plan); err != nil {
		return err
	}
	r.Complete = true
	if len(plan.Moves)+plan.Load.Displaced == 0 && !plan.Load.Running {
		return m.Print(r, "Nothing to move.")
	}
	return m.Print(r, "The rebalance is complete.")
}

// planByLoad returns a plan. With execute, that is the plan that has begun, and it waits for figures that are due soon.
func (m *moveCommand) planByLoad(ctx context.Context, execute bool) (plan report.RebalancePlan, err error) {
	if !execute {
		err = m.retryWhileNoController(ctx, func() error { return m.GetStatus(ctx, report.LoadPlanPath, &plan) })
		if errors.Is(err, client.ErrStatusUnsupported) {
			err = fmt.Errorf("%s cannot rebalance by load: it is an older Strandline or another kind of broker", m.Bootstrap)
		}
		return plan, err
	}
	for deadline := time.Now().Add(m.stall); ; {
		plan = report.RebalancePlan{}
		if err := m.requestActionInto(ctx, report.RebalanceByLoadPath, &plan); err != nil {
			return plan, err
		}
		wait := time.Duration(plan.Load.WaitMs) * time.Millisecond
		if wait == 0 || wait > time.Until(deadline) || len(plan.Brokers) == 1 {
			return plan, nil
		}
		m.Notef("waiting for figures: %s", output.SafeText(plan.Load.Lacks))
		if !chans.Sleep(ctx, wait+client.RetryPause) {
			return plan, ctx.Err()
		}
	}
}

// awaitLoadRun waits for the end of a plan's run, and fails unless it is complete.
func (m *moveCommand) awaitLoadRun(ctx context.Context, plan report.RebalancePlan) error {
	last, err := m.awaitMoves(ctx, "the rebalance", plan.Bytes, func(s report.MoveProgress) bool {
		return s.LoadRun != nil && !s.LoadRun.Running
	})
	switch {
	case err != nil:
		return err
	case last.LoadRun.ID != plan.Load.Run:
		return errors.New("another rebalance by load has run meanwhile; see `strandline cluster status`")
	case last.LoadRun.Stop != "":
		return fmt.Errorf("the rebalance has ended early: %s. Finished moves stay, and the same command makes a new plan",
			output.SafeText(last.LoadRun.Stop))
	}
	return nil
}

// loadColumns returns a broker's traffic, mean and disk, each with its tab.
func loadColumns(l *report.LoadChange) string {
	if l == nil {
		return "-\t-\t-\t"
	}
	return fmt.Sprintf("%s\t%s\t%s\t", beforeAfterText(rateText(l.Traffic), rateText(l.TrafficAfter)), rateText(l.Mean),
		beforeAfterText(ops.PercentText(l.Disk), ops.PercentText(l.DiskAfter)))
}

func printLoadNotes(w io.Writer, p *report.RebalancePlan) {
	l := p.Load
	imbalance := beforeAfterText(ops.PercentText(l.Imbalance), ops.PercentText(l.ImbalanceAfter))
	fmt.Fprintf(w, "Largest distance of a broker from its mean: %s.\n", imbalance)
	if l.Dropped {
		fmt.Fprintf(w, "The best plan gains under %s, so it is dropped.\n", ops.PercentText(placement.MinGain))
	} else if l.ImbalanceAfter > placement.Tolerance {
		fmt.Fprintln(w, "No further step lowers it.")
	}
	for _, advice := range slices.Concat(ops.BusyPartitionAdvice(l), ops.FullDiskAdvice(p)) {
		fmt.Fprintln(w, advice)
	}
	if l.Uneven {
		fmt.Fprintln(w, "The load needs uneven counts of replicas or leaders. A rebalance by count would undo that.")
	}
	if l.Displaced > 0 {
		fmt.Fprintf(w, "The figures count %s on the preferred leader, which does not lead now. --execute elects it.\n",
			output.Pluralize(int64(l.Displaced), "partition"))
	}
}
