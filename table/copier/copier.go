package copier

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/internal/backoff"
	"strandline/internal/chans"
	"strandline/internal/ratelimit"
	"strandline/schema/serde"
	"strandline/table/rules"
	"strandline/table/source"
	"strandline/table/warehouse"
	"strandline/tiering/objstore"
)

// Config is what the tables of a process share.
type Config struct {
	Flags     *client.Flags
	Warehouse *warehouse.Warehouse
	Codec     *serde.Codec
	// Plain, if set, replaces the table's stored JSON Schema for values without a schema id.
	Plain PlainSchema
	// Placeholder, if set, replaces the table's stored unavailable.value.placeholder.
	Placeholder string
	// PartitionColumn, if set, is the new name of the partition column. A Copier renames it only once, so that two
	// writers with different settings do not rename it back and forth.
	PartitionColumn string
	// GroupSuffix, if set, separates the group that shows the lag from those of the topic's other tables.
	GroupSuffix string

	Interval                          time.Duration
	AcceptGap, KeepHistory, ExitAtEnd bool
	// DropBefore, if set, is a time before a snapshot of a Debezium table's source. The rows from before it go.
	DropBefore time.Time
	// DryRun only counts the rows for DropBefore. It needs ExitAtEnd.
	DryRun bool
	// Tables is how many tables share the process's memory.
	Tables int
	// Keys is needed only for latest-value tables.
	Keys *KeyPool

	Logger  *slog.Logger
	Metrics *Metrics
}

// Copier copies one topic.
type Copier struct {
	Config
	Stats *Stats

	topic source.Topic
	log   *slog.Logger
	// signal ends when the process should stop.
	signal context.Context
	// started is true once the topic's state has been read and the table opened.
	started bool
	// goal holds the end offsets that this writer was copying up to when another writer's commit made it start over.
	goal  *rules.TopicState
	waits map[step]*retryState
	// abandoned counts the steps that never returned.
	abandoned int
	// warnedOfRetention is when the log last said that --retention cannot drop some rows.
	warnedOfRetention time.Time
	warned            map[string]bool // the messages of warnOnce

	// These serve the warnings about a latest-value table.
	backlog                            rules.BacklogTrend
	backlogLog                         ratelimit.Log
	keySchemas                         rules.KeySchemas
	checkedKeySamples                  int
	warnedOfKeySchemas, inspectedStore bool
}

func New(cfg Config, topic string) *Copier {
	return &Copier{
		Config: cfg,
		Stats:  cfg.Metrics.statsFor(topic),
		topic:  source.Topic{Name: topic},
		log:    cfg.Logger.With("topic", topic),
		waits:  map[step]*retryState{},
		warned: map[string]bool{},
	}
}

// warnOnce logs a warning, unless it has done so before. Records can cause any number of them, so it has a limit.
func (c *Copier) warnOnce(message string) {
	const warningsMax = 1000
	if !c.warned[message] && len(c.warned) < warningsMax {
		c.warned[message] = true
		c.log.Warn(message)
	}
}

// stopGrace is how long the last commit may take after a signal.
const stopGrace = 10 * time.Second

var (
	errOtherWriterCommitted = errors.New("another process has moved the table")
	errStepTimedOut         = errors.New("a step did not return")
	errNewSession           = errors.New("a new session begins")
	errInterrupted          = errors.New("interrupted before the end; the next run continues at the last commit")
	errNoRecords            = errors.New(
		"the brokers send no records, though the topic has more; `strandline tier status` shows whether they can read the tier",
	)
)

// Run copies until ctx ends, the table stops, or ExitAtEnd has reached the end.
func (c *Copier) Run(ctx context.Context) (err error) {
	c.signal = ctx
	defer c.Stats.Remaining.Store(0)
	work, conn, err := c.Flags.Connect(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	defer conn.Shutdown()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopGrace, func() { conn.Abort(errInterrupted) }) })()
	c.topic.Conn = conn
	for err = errNewSession; errors.Is(err, errNewSession) || endsSession(err); {
		if !errors.Is(err, errNewSession) {
			c.log.Info("reading on from the table's position", "because", err)
		}
		err = c.runSession(work)
	}
	if errors.Is(err, errInterrupted) && !c.ExitAtEnd {
		return nil
	}
	if err != nil {
		c.recordStop(ctx, err)
	}
	c.Stats.stopped.Store(err != nil)
	return err
}

// endsSession reports whether err requires reopening the table and resuming from its stored offsets.
func endsSession(err error) bool {
	return errors.Is(err, errOtherWriterCommitted) || errors.Is(err, errStepTimedOut) ||
		errors.Is(err, warehouse.ErrReplaced)
}

// step is a kind of work that is retried. Its text completes the log message "waiting to".
type step string

const (
	stepRead            step = "read the topic"
	stepResolveSchema   step = "get a schema"
	stepWrite           step = "write the table"
	stepMaintain        step = "maintain the table"
	stepExpire          step = "expire snapshots"
	stepPublishPosition step = "copy the position to the group"
)

type retryState struct {
	since    time.Time
	failures int
	logged   bool
	logLimit ratelimit.Log
}

// immediateConflictRetries is how often a conflicting commit is retried without a pause.
const immediateConflictRetries = 5

// retryStep repeats do until it succeeds or the table must stop.
func (c *Copier) retryStep(s step, do func() error) error {
	for attempt := 0; ; attempt++ {
		began, err := time.Now(), c.attemptWithTimeout(s, do)
		if errors.Is(err, warehouse.ErrConflict) && attempt < immediateConflictRetries {
			continue
		}
		if fatal := c.recordAttempt(s, began, err); err == nil || fatal != nil {
			return fatal
		}
		c.pause(s)
	}
}

// stepTimeoutMinutes is how long a step may run before it is abandoned. Each abandoned step doubles the limit,
// so that work that is merely slow finishes eventually.
const stepTimeoutMinutes = 5

// attemptWithTimeout calls do once, and reports the step as waiting after a minute. It times out with errStepTimedOut
// even if do ignores its context. do may then still be running, so the caller must end the session at once. A late
// commit is safe, because it is handled like a commit by a second writer (table/rules T3).
func (c *Copier) attemptWithTimeout(s step, do func() error) error {
	began, done := time.Now(), make(chan error, 1)
	labels := pprof.Labels("topic", c.topic.Name, "step", string(s))
	go pprof.Do(context.Background(), labels, func(context.Context) { done <- do() })
	// Count single minutes, so that a suspension of the whole process uses up at most one minute of the timeout.
	for range stepTimeoutMinutes << c.abandoned {
		select {
		case err := <-done:
			return err
		case <-time.After(time.Minute):
			c.trackWaiting(s, began, fmt.Errorf("no result after %s", time.Since(began).Round(time.Second)))
		case <-c.topic.Conn.Life.Done():
			select {
			case err := <-done:
				return err
			case <-time.After(time.Second):
				return c.abandon(s, began)
			}
		}
	}
	return c.abandon(s, began)
}

// abandon gives up an attempt, and logs where it hangs. It logs all goroutines of the process, one line for each
// distinct stack, because the attempt may wait for any of them. The attempt's own have the labels topic and step.
func (c *Copier) abandon(s step, began time.Time) error {
	c.abandoned++
	c.log.Warn("abandoned an attempt to "+string(s)+"; the goroutines follow",
		"waited", time.Since(began).Round(time.Second))
	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a Builder takes every write
	for stack := range strings.SplitSeq(strings.TrimSpace(profile.String()), "\n\n") {
		c.log.Warn("goroutines", "stack", stack)
	}
	return errStepTimedOut
}

func (c *Copier) pause(s step) {
	chans.Sleep(c.signal, backoff.Pause(c.waits[s].failures-1, 100*time.Millisecond, 3*time.Second))
}

// recordAttempt records the result of an attempt. It returns an error if the step must not be retried.
func (c *Copier) recordAttempt(s step, began time.Time, err error) error {
	switch failure := c.topic.Conn.Failure(); {
	case err == nil:
	case errors.As(err, new(*rules.StopError)), endsSession(err):
		return err
	case errors.As(err, new(rules.Gaps)):
		return errOtherWriterCommitted // the next session detects a table rollback, and either stops or accepts the gap
	case c.signal.Err() != nil:
		return errInterrupted
	case failure != nil && c.started:
		return fmt.Errorf(
			"%w. If the cluster was recovered, start the command again: it then compares the table with the log", failure)
	case failure != nil:
		return failure
	case !c.started && !c.ExitAtEnd && errors.Is(err, kerr.UnknownTopicOrPartition):
		c.warnOnce("the topic does not exist yet, so the table waits for it; Debezium creates a topic with its first row")
	case !c.started && isUserError(err):
		return err
	}
	if w := c.trackWaiting(s, began, err); w != nil && c.ExitAtEnd && time.Since(w.since) >= c.Flags.Timeout {
		return fmt.Errorf("could not %s within %s (--timeout): %s", s, c.Flags.Timeout, client.ExplainError(err))
	}
	return nil
}

// trackWaiting logs a failing step and updates the waiting metric. It returns nil after a success.
func (c *Copier) trackWaiting(s step, began time.Time, err error) *retryState {
	w := c.waits[s]
	switch {
	case err == nil && w == nil:
		return nil
	case err == nil:
		if w.logged {
			c.log.Info("able to "+string(s)+" again", "waited", time.Since(w.since).Round(time.Second))
		}
		delete(c.waits, s)
	case w == nil:
		w = &retryState{since: began}
		c.waits[s] = w
	}
	var oldest int64
	for s, w := range c.waits {
		if since := w.since.UnixMilli(); s != stepPublishPosition && (oldest == 0 || since < oldest) {
			oldest = since
		}
	}
	c.Stats.waitingSince.Store(oldest)
	if err == nil {
		return nil
	}
	// A leader change is over within moments, and is not worth a log line.
	w.failures++
	if (s != stepRead || time.Since(w.since) > 2*time.Second) && w.logLimit.Allow("waiting", time.Minute) {
		c.log.Warn("waiting to "+string(s), "error", client.ExplainError(err))
		w.logged = true
	}
	return w
}

// isUserError reports an error that points at the command line or at missing rights.
func isUserError(err error) bool {
	for _, class := range []error{
		kerr.UnknownTopicOrPartition, kerr.InvalidTopicException, objstore.ErrAccess, objstore.ErrNoBucket,
		objstore.ErrInvalidKey,
	} {
		if errors.Is(err, class) {
			return true
		}
	}
	return client.IsAuthorizationError(err) || warehouse.LoginRefused(err)
}
