package mirror

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	ops "strandline/admin/mirror"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/broker/mirror"
	"strandline/internal/chans"
	"strandline/internal/finding"
)

const (
	attemptPause = 500 * time.Millisecond
	// attemptTimeout applies even under a shorter --timeout, because an abandoned attempt has an unknown outcome.
	attemptTimeout   = 90 * time.Second
	progressInterval = 2 * time.Second
	// minChecksTime lets one attempt succeed under a shorter --timeout.
	minChecksTime = 2 * mirror.StandstillPeriod
)

const failoverRisks = `A failover does not ask the source, so the lag above is the last known one.
  - Records that were not copied are lost here, and new records get their offsets.
  - Open transactions are aborted. A transaction over several partitions may survive in part.
  - A group may read records again, or skip input whose output was lost.
  - Discard the local state of Kafka Streams, and offsets that are stored outside groups.
`

func newPromote(c *client.Flags) *cobra.Command {
	p := &promotion{Flags: c}
	cmd := p.bind(&cobra.Command{
		Use: "promote NAME", Short: "Make mirror topics writable once they equal the source's",
		Long: "Make mirror topics writable once they equal the source's. Stop the source's producers first.\n\n" +
			"All records and group offsets must be copied, no transaction may be open, and the source must not change for 5 s.\n" +
			"The command waits up to --timeout for that. Otherwise it names the obstacles, changes nothing and exits with 1.\n" +
			"A comparison of many schemas can take minutes. While it advances, --timeout starts anew.\n" +
			"It also exits with 1 if records reach the source during the change.\n" +
			"The checks may take 10 s under a shorter --timeout, and a change that has begun is always finished.\n\n" +
			"The notes name what stays at the source, such as share groups, users and quotas. They do not block the change.",
		Example: "  strandline mirror promote old\n  strandline mirror promote old --topic orders --execute --timeout 5m",
	})
	cmd.Flags().BoolVar(&p.allowHiddenGroups, "allow-hidden-groups", false,
		"go on although the mirror's user lacks Describe on the source's cluster; groups that it may not describe lose their place")
	return cmd
}

func newFailover(c *client.Flags) *cobra.Command {
	return (&promotion{Flags: c, failover: true}).bind(&cobra.Command{
		Use: "failover NAME", Short: "Make mirror topics writable without the source; what was not copied is lost",
		Example: "  strandline mirror failover main\n  strandline mirror failover main --execute",
	})
}

// promotion is one run of `mirror promote` or `mirror failover`.
type promotion struct {
	*client.Flags
	name              string
	topics            []string
	failover, execute bool
	allowHiddenGroups bool

	id             string    // tells the broker which attempts belong together
	checksDeadline time.Time // the broker enforces it, because only the broker knows whether the change has begun
	unanswered     bool      // some request has an unknown outcome
}

func (p *promotion) bind(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringArrayVar(&p.topics, "topic", nil,
		"only this `TOPIC`; repeatable (default: all topics, and then the mirror is deleted)")
	cmd.Flags().BoolVar(&p.execute, "execute", false, "make the change, which cannot be undone (default: print the plan)")
	cmd.Args = oneName
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		p.name = args[0]
		return p.run(cmd.Context())
	}
	return cmd
}

func (p *promotion) run(ctx context.Context) error {
	if slices.Contains(p.topics, "") {
		return usage.Errorf("--topic is empty; name a topic, or leave the flag out for all topics")
	}
	if err := ops.CheckSupport(ctx, p.Flags); err != nil {
		return err
	}
	p.id = rand.Text()
	limit := p.Timeout
	p.Timeout = max(limit, attemptTimeout)
	result, err := p.await(ctx, limit, p.attempt)
	if p.unanswered && p.execute && !result.Done {
		p.Notef("warning: the change may have been made; `%s` lists the topics that are still read-only",
			p.Command("mirror status"))
	}
	if err != nil {
		return err
	}
	if err := p.Print(result, p.text(result)); err != nil {
		return err
	}
	return p.exitError(ctx, result, limit)
}

// exitError returns the error with which the command ends, or nil.
func (p *promotion) exitError(ctx context.Context, result mirror.Promotion, limit time.Duration) error {
	switch {
	case len(result.Failures) > 0:
		return fmt.Errorf("the topics are no longer mirrored, but: %s", output.EscapeLine(result.Failures[0].Text))
	case result.Done || !p.execute:
		return nil
	case p.unanswered:
		return fmt.Errorf("one attempt was not answered, and the last was refused: %s", obstacleText(result))
	case result.Final || ctx.Err() != nil:
		return fmt.Errorf("nothing was changed: %s", obstacleText(result))
	}
	return fmt.Errorf("nothing was changed within --timeout %s: %s", limit, obstacleText(result))
}

func (p *promotion) attempt(ctx context.Context) (result mirror.Promotion, err error) {
	path := report.PromoteMirrorPath
	if p.failover {
		path = report.FailOverMirrorPath
	}
	query := url.Values{"name": {p.name}, "topic": p.topics, "execute": {strconv.FormatBool(p.execute)}}
	query.Set("run", p.id)
	if p.allowHiddenGroups {
		query.Set("allow-hidden-groups", "true")
	}
	err = p.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		query.Set("timeout", max(time.Until(p.checksDeadline), time.Millisecond).String())
		err := conn.RequestAction(ctx, conn.SeedBrokers()[0], path+"?"+query.Encode(), &result)
		p.unanswered = p.unanswered || client.ConnectionLost(err) || (err != nil && ctx.Err() != nil) ||
			errors.Is(err, kerr.BrokerNotAvailable)
		return err
	})
	return result, err
}

// await repeats attempt while waiting can help, and reports the progress on standard error. It returns the last result,
// or the one before it if the last attempt timed out. A plan waits only for the comparison of schemas.
func (p *promotion) await(
	ctx context.Context, limit time.Duration, attempt func(context.Context) (mirror.Promotion, error),
) (mirror.Promotion, error) {
	if p.execute && !p.failover {
		p.ExpectedWait = mirror.StandstillPeriod
		p.Notef("checking that everything is copied, and that the source does not change for 5 s")
	}
	var shown string
	var shownAt time.Time
	var previous mirror.Promotion
	var schemas schemaProgress
	for deadline := p.restartTimeout(limit); ; {
		result, err := attempt(ctx)
		if len(previous.Obstacles) > 0 && len(result.Obstacles) > 0 &&
			result.Obstacles[0].Code == mirror.CodeChecksTimedOut {
			return previous, err
		}
		previous = result
		if schemas.advances(result.SchemaSteps) {
			deadline = p.restartTimeout(limit)
		}
		planIsComplete := !p.execute && result.SchemaSteps == 0
		if err != nil || planIsComplete || result.Done || result.Final || !time.Now().Before(deadline) {
			return result, err
		}
		if line := summaryText(result.Topics) + "; " + obstacleText(result); line != shown &&
			time.Since(shownAt) >= progressInterval {
			shown, shownAt = line, time.Now()
			p.Notef("waiting: %s", line)
		}
		if !chans.Sleep(ctx, attemptPause) {
			return result, nil
		}
	}
}

// comparisonRestartsMax is how often a comparison of schemas may start again, and still count as progress. Without a
// limit, a source that keeps restarting it would keep the command waiting for good.
const comparisonRestartsMax = 2

// schemaProgress follows the comparison of schemas from one attempt to the next.
type schemaProgress struct {
	steps    int64
	restarts int
}

// advances takes the steps that an attempt reports, and tells whether they are progress. An attempt that met another
// obstacle reports 0.
func (s *schemaProgress) advances(steps int64) bool {
	restarted := 0 < steps && steps < s.steps
	switch {
	case restarted && s.restarts < comparisonRestartsMax:
		s.restarts++
	case steps <= s.steps:
		return false
	}
	s.steps = steps
	return true
}

// restartTimeout lets the limit count from now, and returns when the last attempt may begin.
func (p *promotion) restartTimeout(limit time.Duration) time.Time {
	p.checksDeadline = time.Now().Add(max(limit, minChecksTime))
	return time.Now().Add(limit)
}

// obstacleText names the first obstacle, and counts the others.
func obstacleText(result mirror.Promotion) string {
	texts := finding.Texts(result.Obstacles)
	if len(texts) > 1 {
		texts = []string{texts[0], "(and " + output.Pluralize(int64(len(texts)-1), "more obstacle") + ")"}
	}
	return output.EscapeLine(strings.Join(texts, " "))
}

func (p *promotion) text(result mirror.Promotion) string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 4, 2, ' ', 0)
	printTopics(w, result.Topics)
	// The settings are left out, because at a promotion an archive's groups move too.
	printGroups(w, mirror.Status{Groups: result.Groups, Notes: result.Notes})
	fmt.Fprintln(w)
	printReasons(w, result.Topics)
	if p.failover {
		fmt.Fprint(w, failoverRisks)
	}
	printFindings(w, "note", result.Notes)
	printFindings(w, "obstacle", result.Obstacles)
	printFindings(w, "failure", result.Failures)
	topics := output.Pluralize(int64(len(result.Topics)), "topic")
	switch {
	case result.Done && result.DeletesMirror:
		fmt.Fprintf(w, "Made %s writable, and deleted mirror %s. Restart the clients with this cluster's address.",
			topics, p.name)
	case result.Done:
		fmt.Fprintf(w, "Made %s writable. Restart the clients with this cluster's address.", topics)
	case p.execute:
	case result.Final:
		fmt.Fprint(w, "Nothing was changed. --execute would be refused because of the obstacles.")
	case len(result.Obstacles) > 0:
		fmt.Fprint(w,
			"Nothing was changed. With --execute, the command waits up to --timeout until the obstacles are gone.")
	case result.DeletesMirror:
		fmt.Fprintf(w, "Nothing was changed. Add --execute to make %s writable and delete mirror %s.", topics, p.name)
	default:
		fmt.Fprintf(w, "Nothing was changed. Add --execute to make %s writable.", topics)
	}
	_ = w.Flush() // a strings.Builder does not fail
	return strings.TrimSpace(text.String())
}
