package loglevel

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
)

var levels = map[string]slog.Level{
	"TRACE": slog.LevelDebug - 4, // adds the Raft library's debug lines
	"DEBUG": slog.LevelDebug,
	"INFO":  slog.LevelInfo,
	"WARN":  slog.LevelWarn,
	"ERROR": slog.LevelError,
	"FATAL": slog.LevelError + 4, // nothing is logged at this level
}

// Parse returns the log level with the given upper-case name, such as "INFO".
func Parse(name string) (slog.Level, error) {
	level, ok := levels[name]
	if !ok {
		return 0, fmt.Errorf("%q is not a log level; use one of %s",
			name, strings.Join(slices.Sorted(maps.Keys(levels)), ", "))
	}
	return level, nil
}

// Name is the reverse of Parse.
func Name(level slog.Level) string {
	for name, l := range levels {
		if l == level {
			return name
		}
	}
	return level.String()
}

// Change sets a logger's level. It logs the change while the more verbose of the old and new levels is in effect, so
// that the message appears if either level allows it.
func Change(logger *slog.Logger, current *slog.LevelVar, to slog.Level) {
	from := current.Level()
	if from == to {
		return
	}
	current.Set(min(from, to))
	logger.Warn("the log level is changed until the next start", "from", Name(from), "to", Name(to))
	current.Set(to)
}
