package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLogger forwards Raft's log lines to slog one level lower, or two while
// quiet. Raft warns about routine events such as elections. Errors stay errors,
// unless they are routine.
type raftLogger struct {
	hclog.Logger // the null logger, for the methods that are not overridden
	log          *slog.Logger
	quiet        *atomic.Bool
}

func newRaftLogger(log *slog.Logger, quiet *atomic.Bool) hclog.Logger {
	return &raftLogger{Logger: hclog.NewNullLogger(), log: log, quiet: quiet}
}

func (l *raftLogger) write(level slog.Level, msg string, args []any) {
	if !l.log.Enabled(context.Background(), level) {
		return
	}
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	l.log.Log(context.Background(), level, "raft: "+msg, args...)
}

func (l *raftLogger) level(level hclog.Level) slog.Level {
	switch {
	case level == hclog.Error:
		return slog.LevelError
	case level == hclog.Warn && !l.quiet.Load():
		return slog.LevelInfo
	case level == hclog.Warn || level == hclog.Info:
		return slog.LevelDebug
	}
	return slog.LevelDebug - 4
}

func (l *raftLogger) Log(level hclog.Level, msg string, args ...any) {
	if isRoutineLogLine(level, msg, args) {
		level = hclog.Info
	}
	l.write(l.level(level), msg, args)
}
func (l *raftLogger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }
func (l *raftLogger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l *raftLogger) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l *raftLogger) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l *raftLogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l *raftLogger) With(args ...any) hclog.Logger {
	return &raftLogger{Logger: l.Logger, log: l.log.With(args...), quiet: l.quiet}
}
func (l *raftLogger) Named(string) hclog.Logger      { return l }
func (l *raftLogger) ResetNamed(string) hclog.Logger { return l }

// unreachablePeerLogMessages are what Raft logs, many times a second, while another server is down or
// stops in mid-request. The transport reports such a server once.
var unreachablePeerLogMessages = []string{
	"failed to accept connection", "failed to appendEntries to", "failed to decode incoming command",
	"failed to flush response", "failed to heartbeat to", "failed to install snapshot", "failed to make requestVote RPC",
	"failed to receive whole snapshot", "failed to send snapshot to", "peer has newer term, stopping replication",
}

// isRoutineLogLine reports whether a Raft log message should be demoted to debug output. All warnings are demoted,
// except "starting election" and "stepping down", which explain a change of leader.
func isRoutineLogLine(level hclog.Level, msg string, args []any) bool {
	if level == hclog.Warn {
		return !strings.HasSuffix(msg, ", starting election") && !strings.HasSuffix(msg, "stepping down")
	}
	trimmed := slices.ContainsFunc(args, func(a any) bool { // the entry was trimmed, so Raft sends a snapshot instead
		err, ok := a.(error)
		return ok && errors.Is(err, raft.ErrLogNotFound)
	})
	returned := msg == "failed to take snapshot" // Quorum.Snapshot returns this error to its caller
	return level == hclog.Error && (trimmed || returned || slices.Contains(unreachablePeerLogMessages, msg))
}
