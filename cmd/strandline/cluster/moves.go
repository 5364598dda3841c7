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
	"strandline/admin/output"
	"strandline/admin/progress"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/metadata/request"
)

// stallTimeout bounds a wait without progress, unless --timeout is given. It outlasts the
// controller's own wait for a dead broker.
const stallMax = time.Minute

// unknownStallAdvice is the advice for moves that stall although the controller sees no cause.
const unknownObstacle = "see the logs of the receiving brokers, and `strandline tier status`: a new replica of a tiered topic needs the store"

const waitHelp = "The controller carries the moves out, so they continue after Ctrl-C and after a failover.\n" +
	"The same command waits for them again. It exits with 1 after a minute without progress, or after --timeout."

// mover holds what `cluster rebalance` and `cluster drain` share.
type mover struct {
	*client.Flags
	cancel, noWait bool
	rate           string

	query url.Values // the parameters of the rebalance or drain request
	stall time.Duration
}

func (m *mover) addFlags(cmd *cobra.Command, cancelHelp string) {
	f := cmd.Flags()
	f.BoolVar(&m.cancel, "cancel", false, cancelHelp)
	f.BoolVar(&m.noWait, "no-wait", false, "return once the controller has accepted the request")
	f.StringVar(&m.rate, "rate", "", "bytes per second that each broker may send, and receive, for the moves, as in 20MiB; 0 is no limit (default: that of the running moves, else "+
		output.SizeText(request.DefaultMoveRate)+")")
}

func (m *mover) readFlags(cmd *cobra.Command) error {
	if m.query, m.stall = (url.Values{}), stallMax; cmd.Flags().Changed("timeout") {
		m.stall = m.Timeout
	}
	if !cmd.Flags().Changed("rate") {
		return nil
	}
	if m.cancel {
		return usage.Errorf("--cancel starts no move, so it takes no --rate")
	}
	rate, err := usage.Rate(m.rate)
	m.query.Set("rate", fmt.Sprint(rate))
	return err
}

// persist repeats try for up to --timeout while the cluster has no controller. A drain
// often follows the death of a node, and so meets an election.
func (m *mover) persist(ctx context.Context, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		passing := errors.Is(err, kerr.NotController) || errors.Is(err, kerr.BrokerNotAvailable)
		if !passing || time.Since(began) > m.Timeout || !client.Pause(ctx, client.RetryPause) {
			return err
		}
	}
}

func (m *mover) act(ctx context.Context, path string) error {
	return m.persist(ctx, func() error {
		return m.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
			return conn.Act(ctx, conn.SeedBrokers()[0], path+"?"+m.query.Encode(), new(struct{}))
		})
	})
}

func (m *mover) page(ctx context.Context, path string, into any) error {
	err := m.persist(ctx, func() error { return m.GetPage(ctx, path, into) })
	if errors.Is(err, client.ErrNoPage) {
		return fmt.Errorf("%s cannot move replicas by itself: it is an older Strandline or another kind of broker", m.Bootstrap)
	}
	return err
}

// await polls the moves until done returns true. what names them. bytes is their planned
// size, or 0 if that is unknown.
func (m *mover) await(ctx context.Context, what string, bytes int64, done func(report.Moves) bool) (report.Moves, error) {
	bar := progress.Start(os.Stderr, "partition", 0)
	defer bar.Stop()
	m.Stderr = bar
	began := time.Now()
	w := watched{advanced: began}
	for {
		var now report.Moves
		err := m.page(ctx, report.MovesPath, &now)
		switch {
		case err == nil && done(now):
			return now, nil
		case err == nil:
			w.observe(now, time.Now())
			w.show(bar, bytes)
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			return now, err
		case ctx.Err() == nil:
			w.obstacle = client.Explain(err)
		}
		if idle := time.Since(w.advanced); idle > m.stall {
			w.obstacle = cmp.Or(w.obstacle, unknownObstacle)
			return now, w.incomplete(what, fmt.Sprintf("%s: no progress for %s", kerr.RequestTimedOut.Message, m.stall))
		} else if idle > m.Patience() && w.obstacle != "" && !w.noted {
			w.noted = true
			m.Notef("%s waits: %s", what, w.obstacle)
		}
		if !client.Pause(ctx, client.PollPause(w.mostLeft, min(max(time.Since(began)/20, 20*time.Millisecond), time.Second))) {
			return now, w.incomplete(what, client.Explain(ctx.Err()))
		}
	}
}

// watched records the progress of replica moves while a command waits for them.
type watched struct {
	last      report.Moves
	advanced  time.Time // when a move last began, copied or ended
	obstacle  string
	noted     bool // the obstacle has been printed
	mostLeft  int
	mostBytes int64
}

func (w *watched) observe(m report.Moves, now time.Time) {
	if m.Left != w.last.Left || m.BytesCopied != w.last.BytesCopied || len(m.Draining) != len(w.last.Draining) {
		w.advanced, w.noted = now, false
	}
	w.last, w.obstacle = m, output.Shown(m.Waiting)
	w.mostLeft, w.mostBytes = max(w.mostLeft, m.Left), max(w.mostBytes, m.BytesLeft)
}

// show scales the bytes to the planned ones, since BytesLeft also counts changes of leader.
func (w *watched) show(bar *progress.Bar, planned int64) {
	if planned == 0 {
		planned = w.mostBytes
	}
	bar.Items.Store(int64(w.mostLeft - w.last.Left))
	bar.Total.Store(planned)
	bar.Bytes.Store(int64(float64(planned) * float64(w.mostBytes-w.last.BytesLeft) / float64(max(w.mostBytes, 1))))
}

func (w *watched) incomplete(what, why string) error {
	text := fmt.Sprintf("%s; %s is NOT complete, with %s left", why, what, output.Counted(int64(w.last.Left), "partition"))
	if w.obstacle != "" {
		text += ": " + strings.TrimSuffix(w.obstacle, ".")
	}
	return &client.ExplainedError{Err: errors.New(text + ". The cluster keeps at it, and the same command waits again")}
}
