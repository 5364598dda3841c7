package audit

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Caller is the client behind an event.
type Caller struct {
	Principal string // may be empty for a failed login
	Remote    string // host:port
	Listener  string
	Node      bool // the caller connected as a cluster node
}

// Each kind of event has its own limit of log lines per window, so that a flood of one kind cannot hide the others.
const (
	rateWindow              = time.Minute
	linesPerWindowMax       = 600
	changeLinesPerWindowMax = 60_000
	// loggedTextBytesMax bounds the length of a client-supplied string in a log line.
	loggedTextBytesMax = 512
)

// Log is the audit log. Nil logs nothing.
type Log struct {
	logger                                                                 *slog.Logger
	login, loginFailed, hungUp, change, lifting, verify, denied, wouldDeny eventKind
}

// eventKind is one kind of audit line, with its rate limit.
type eventKind struct {
	nodeMessage   string // in place of message if the caller is a node
	name, message string
	level         slog.Level
	budget        int
	count         prometheus.Counter

	mu         sync.Mutex
	began      time.Time // start of the current rate window
	lines      int
	seen       map[dedupKey]struct{}
	suppressed int // events not logged since the last line
}

// dedupKey identifies equal events, which are logged once per rate window. The zero value is never deduplicated.
type dedupKey struct {
	principal, host, what, name string
	node                        bool
}

// New returns a log, and registers its counter.
func New(logger *slog.Logger, reg prometheus.Registerer) *Log {
	total := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "strandline_audit_events_total",
		Help: "Audited events, including those that the rate limit kept out of the log: login, login_failed, change, verify, denied and would_deny.",
	}, []string{"event"})
	reg.MustRegister(total)
	of := func(name, message, nodeMessage string, level slog.Level, budget int) eventKind {
		return eventKind{
			name:        name,
			message:     message,
			nodeMessage: cmp.Or(nodeMessage, message),
			level:       level,
			budget:      budget,
			count:       total.WithLabelValues(name),
			seen:        map[dedupKey]struct{}{},
		}
	}
	return &Log{
		logger:      logger,
		login:       of("login", "client logged in", "node logged in", slog.LevelInfo, linesPerWindowMax),
		loginFailed: of("login_failed", "login failed", "", slog.LevelWarn, linesPerWindowMax),
		hungUp:      of("login_failed", "login failed", "", slog.LevelInfo, linesPerWindowMax),
		change: of("change", "client requested a change", "node requested a change",
			slog.LevelInfo, changeLinesPerWindowMax),
		lifting: of("change", "client requested a change", "node requested a change",
			slog.LevelInfo, changeLinesPerWindowMax),
		verify: of("verify", "client began a verification of the object store", "", slog.LevelInfo, linesPerWindowMax),
		denied: of("denied", "request denied", "", slog.LevelWarn, linesPerWindowMax),
		wouldDeny: of("would_deny", "request allowed only because of authorizer.report.only",
			"", slog.LevelWarn, linesPerWindowMax),
	}
}

// Login records a login. It failed unless err is nil.
func (l *Log) Login(c Caller, mechanism string, err error) {
	switch {
	case l == nil:
	case err == nil:
		l.write(&l.login, c, c.dedupKey(mechanism, c.Listener), "mechanism", mechanism)
	default:
		l.write(&l.loginFailed, c, c.dedupKey(mechanism, err.Error()), "mechanism", mechanism, "error", err.Error())
	}
}

// LoginHungUp records a node's login that failed only because the connection was closed, as during a stop.
func (l *Log) LoginHungUp(c Caller, mechanism string, err error) {
	if l != nil {
		l.write(&l.hungUp, c, c.dedupKey(mechanism, err.Error()), "mechanism", mechanism, "error", err.Error())
	}
}

// Change records one item of a request that changes the cluster. result is Kafka's
// name for the outcome.
func (l *Log) Change(c Caller, api, item, result string) {
	if l != nil {
		l.write(&l.change, c, dedupKey{}, "api", api, "item", item, "result", result)
	}
}

// Lifting is Change for an item that switches a topic's deletion protection off. It has its own limit, so that other
// changes cannot hide it.
func (l *Log) Lifting(c Caller, api, item, result string) {
	if l != nil {
		l.write(&l.lifting, c, dedupKey{}, "api", api, "item", item, "result", result)
	}
}

// TierVerify records the start of `tier verify`. topic is "" for all, and rate is 0 for no limit.
func (l *Log) TierVerify(c Caller, topic string, rate int64) {
	if l != nil {
		l.write(&l.verify, c, dedupKey{}, "topic", cmp.Or(topic, "*"), "bytes_per_second", strconv.FormatInt(rate, 10))
	}
}

// Denial describes a failed authorization check.
type Denial struct {
	API, Operation, Resource, Name string
	// Reason names the deciding rule.
	Reason string
	// ReportOnly says that the request was served all the same.
	ReportOnly bool
}

// Denied records a denial.
func (l *Log) Denied(c Caller, d Denial) {
	if l == nil {
		return
	}
	e := &l.denied
	if d.ReportOnly {
		e = &l.wouldDeny
	}
	l.write(e, c, c.dedupKey(d.Operation+d.Resource, d.Name), "api", d.API, "operation", d.Operation, "resource",
		d.Resource, "name", d.Name, "reason", d.Reason)
}

func (c Caller) dedupKey(what, name string) dedupKey {
	host, _, _ := net.SplitHostPort(c.Remote)
	return dedupKey{truncate(c.Principal), host, truncate(what), truncate(name), c.Node}
}

// truncate returns a bounded copy, because s may be a view of a request's frame.
func truncate(s string) string {
	if len(s) > loggedTextBytesMax {
		return s[:loggedTextBytesMax] + "..."
	}
	return strings.Clone(s)
}

func (l *Log) write(e *eventKind, c Caller, r dedupKey, pairs ...string) {
	e.count.Inc()
	suppressed, ok := e.allowLine(time.Now(), r)
	if !ok {
		return
	}
	pairs = append([]string{
		"audit", e.name, "principal", c.Principal, "remote", c.Remote, "listener", c.Listener,
	}, pairs...)
	var attrs []slog.Attr
	for i := 0; i < len(pairs); i += 2 {
		attrs = append(attrs, slog.String(pairs[i], truncate(pairs[i+1])))
	}
	message := e.message
	if c.Node {
		attrs, message = append(attrs, slog.Bool("node", true)), e.nodeMessage
	}
	if suppressed > 0 {
		attrs = append(attrs, slog.Int("suppressed", suppressed))
	}
	l.logger.LogAttrs(context.Background(), e.level, message, attrs...)
}

// allowLine reports whether an event may be logged, and how many were suppressed since the last line.
func (e *eventKind) allowLine(now time.Time, r dedupKey) (suppressed int, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now.Sub(e.began) >= rateWindow {
		e.began, e.lines = now, 0
		clear(e.seen)
	}
	if _, again := e.seen[r]; again || e.lines >= e.budget {
		e.suppressed++
		return 0, false
	}
	e.lines++
	if r != (dedupKey{}) {
		e.seen[r] = struct{}{}
	}
	suppressed, e.suppressed = e.suppressed, 0
	return suppressed, true
}
