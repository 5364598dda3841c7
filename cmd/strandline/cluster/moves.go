package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	ops "strandline/admin/cluster"
	"strandline/admin/output"
	"strandline/admin/progress"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// stallTimeout is how long a command waits for replica moves that make no progress, unless --timeout is given. It is
// longer than the controller's own timeout for a dead broker.
const stallTimeout = time.Minute

// unknownStallAdvice is the advice for moves that stall although the controller sees no cause.
const unknownStallAdvice = "see the logs of the receiving brokers, and `strandline tier status`: a new replica of a tiered topic needs the store"

const waitHelp = "The controller carries the moves out, so they continue after Ctrl-C and after a failover.\n" +
	"The same command waits for them again. It exits with 1 after a minute without progress, or after --timeout.\n" +
	"--cancel takes unfinished moves back, unless another drain needs them. Finished moves stay.\n\n" +
	"In JSON, complete says that the moves have ended."

// moveCommand holds what `cluster rebalance` and `cluster drain` share.
type moveCommand struct {
	*client.Flags
	cancel, noWait bool
	rate           string
	bytesPerSecond int64 // the value of rate

	query url.Values // the parameters of the rebalance or drain request
	stall time.Duration

	warnedOfRoom, warnedOfOverfill bool
}

func (m *moveCommand) addFlags(cmd *cobra.Command, cancelHelp string) {
	f := cmd.Flags()
	f.BoolVar(&m.cancel, "cancel", false, cancelHelp)
	f.BoolVar(&m.noWait, "no-wait", false, "return once the controller has accepted the request")
	f.StringVar(
		&m.rate,
		"rate",
		"",
		"bytes per second that each broker may send, and receive, for the moves, as in 20MiB; 0 is no limit (default: that of the running moves, else "+
			output.SizeText(
				request.DefaultMoveRate,
			)+")",
	)
}

func (m *moveCommand) readFlags(cmd *cobra.Command) error {
	m.query, m.stall = (url.Values{}), stallTimeout
	if cmd.Flags().Changed("timeout") {
		m.stall = m.Timeout
	}
	if !cmd.Flags().Changed("rate") {
		return nil
	}
	if m.cancel {
		return usage.Errorf("--cancel starts no move, so it takes no --rate")
	}
	rate, err := usage.ParseRate(m.rate)
	m.bytesPerSecond = rate
	m.query.Set("rate", fmt.Sprint(rate))
	return err
}

// atOwnRate returns a broker's estimate with the command's --rate, if it has one. An estimate without bytes stays
// empty. It must not look like moves that take no time.
func (m *moveCommand) atOwnRate(e report.CopyEstimate) report.CopyEstimate {
	if e.Bytes == 0 {
		return report.CopyEstimate{}
	}
	if m.query.Has("rate") {
		e.Rate = m.bytesPerSecond
	}
	return e
}

// retryWhileNoController retries try for up to --timeout while the cluster has no controller. Operators often drain a
// node right after it fails, when a controller election may be in progress.
func (m *moveCommand) retryWhileNoController(ctx context.Context, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		passing := errors.Is(err, kerr.NotController) || errors.Is(err, kerr.BrokerNotAvailable)
		if !passing || time.Since(began) > m.Timeout || !chans.Sleep(ctx, client.RetryPause) {
			return err
		}
	}
}

func (m *moveCommand) requestAction(ctx context.Context, path string) error {
	return m.requestActionInto(ctx, path, new(struct{}))
}

func (m *moveCommand) requestActionInto(ctx context.Context, path string, result any) error {
	m.query.Set("run", cluster.NewUUID().String()) // the audit log then leaves the retries out
	return m.retryWhileNoController(ctx, func() error {
		return m.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
			return conn.RequestAction(ctx, conn.SeedBrokers()[0], path+"?"+m.query.Encode(), result)
		})
	})
}

func (m *moveCommand) getStatus(ctx context.Context, path string, into any) error {
	err := m.retryWhileNoController(ctx, func() error { return m.GetStatus(ctx, path, into) })
	if errors.Is(err, client.ErrStatusUnsupported) {
		return fmt.Errorf("%s cannot move replicas by itself: it is an older Strandline or another kind of broker",
			m.Bootstrap)
	}
	return err
}

// awaitMoves polls the progress of replica moves until done returns true. operation is the name used in messages.
// plannedBytes is the total to copy, or 0 if unknown.
func (m *moveCommand) awaitMoves(
	ctx context.Context, operation string, plannedBytes int64, done func(report.MoveProgress) bool,
) (report.MoveProgress, error) {
	bar := progress.Start(os.Stderr, "partition", 0)
	defer bar.Stop()
	m.Stderr = bar
	began := time.Now()
	w := moveTracker{advanced: began}
	for {
		var now report.MoveProgress
		err := m.getStatus(ctx, report.MovesPath, &now)
		m.warnOfUnknownRoom(now.UnknownRoom)
		m.warnOfOverfill(now.Overfilled)
		switch {
		case err == nil && done(now):
			return now, nil
		case err == nil:
			w.observe(now, time.Now())
			w.updateBar(bar, plannedBytes)
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			return now, err
		case ctx.Err() == nil:
			w.obstacle = client.ExplainError(err)
		}
		if idle := time.Since(w.advanced); idle > m.stall {
			w.obstacle = cmp.Or(w.obstacle, unknownStallAdvice)
			return now, w.incompleteError(operation,
				fmt.Sprintf("%s: no progress for %s", kerr.RequestTimedOut.Message, m.stall))
		} else if idle > m.WaitNoticeDelay() && w.obstacle != "" && !w.noted {
			w.noted = true
			m.Notef("%s waits: %s", operation, w.obstacle)
		}
		if !chans.Sleep(ctx,
			client.PollPause(w.mostLeft, min(max(time.Since(began)/20, 20*time.Millisecond), time.Second))) {
			return now, w.incompleteError(operation, client.ExplainError(ctx.Err()))
		}
	}
}

func (m *moveCommand) warnOfUnknownRoom(brokers []cluster.BrokerID) {
	if len(brokers) > 0 && !m.warnedOfRoom {
		m.warnedOfRoom = true
		m.Notef("warning: the room on the disks of broker %s is unknown, so the moves may not fit", output.IDList(brokers))
	}
}

func (m *moveCommand) warnOfOverfill(brokers []cluster.BrokerID) {
	if len(brokers) > 0 && !m.warnedOfOverfill {
		m.warnedOfOverfill = true
		m.Notef("warning: %s. A full disk takes no writes, so add a disk or a broker", ops.OverfillText(brokers))
	}
}

// moveTracker records the progress of replica moves while a command waits for them.
type moveTracker struct {
	last      report.MoveProgress
	advanced  time.Time // when a move last began, copied or ended
	obstacle  string
	noted     bool // the obstacle has been printed
	mostLeft  int
	mostBytes int64
}

func (t *moveTracker) observe(m report.MoveProgress, now time.Time) {
	if m.Left != t.last.Left || m.BytesCopied != t.last.BytesCopied || len(m.Draining) != len(t.last.Draining) {
		t.advanced, t.noted = now, false
	}
	t.last, t.obstacle = m, output.SafeText(m.Waiting)
	t.mostLeft, t.mostBytes = max(t.mostLeft, m.Left), max(t.mostBytes, m.BytesLeft)
}

// updateBar updates the progress bar. It scales BytesLeft to the planned total, because BytesLeft also includes
// partitions that only change their leader and copy nothing.
func (t *moveTracker) updateBar(bar *progress.Bar, plannedBytes int64) {
	if plannedBytes == 0 {
		plannedBytes = t.mostBytes
	}
	bar.Items.Store(int64(t.mostLeft - t.last.Left))
	bar.Total.Store(plannedBytes)
	bar.Bytes.Store(int64(float64(plannedBytes) * float64(t.mostBytes-t.last.BytesLeft) / float64(max(t.mostBytes, 1))))
}

func (t *moveTracker) incompleteError(operation, why string) error {
	text := fmt.Sprintf("%s; %s is NOT complete, with %s left",
		why, operation, output.Pluralize(int64(t.last.Left), "partition"))
	if t.obstacle != "" {
		text += ": " + strings.TrimSuffix(t.obstacle, ".")
	}
	return &client.ExplainedError{Err: errors.New(text + ". The cluster keeps at it, and the same command waits again")}
}
