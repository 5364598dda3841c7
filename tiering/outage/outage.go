// Package outage keeps an outage of the object store from filling the log. Every task that
// uses the store then fails for each of its partitions, and all for the same reason.
//
// Goroutines: none.
package outage

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"strandline/tiering/location"
	"strandline/tiering/objstore"
)

// suppressionWindow is how long a cause must be absent before it is logged as a warning again.
const suppressionWindow = 5 * time.Minute

// Logger wraps l to suppress repeated per-partition warnings during a store outage. The first such warning is logged,
// and later warnings with the same cause are demoted to debug level.
func Logger(l *slog.Logger) *slog.Logger {
	return slog.New(dedupHandler{Handler: l.Handler(), last: new(sync.Map)})
}

type dedupHandler struct {
	slog.Handler
	last *sync.Map // the time of the latest warning, by cause
}

func (h dedupHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return dedupHandler{h.Handler.WithAttrs(attrs), h.last}
}

func (h dedupHandler) WithGroup(name string) slog.Handler {
	return dedupHandler{h.Handler.WithGroup(name), h.last}
}

func (h dedupHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level == slog.LevelWarn {
		if r.Level = h.levelOfWarning(r); !h.Enabled(ctx, r.Level) {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
}

func (h dedupHandler) levelOfWarning(r slog.Record) slog.Level {
	var cause error
	partition := false
	for a := range r.Attrs {
		// Backups of group offsets log their __consumer_offsets partition under the key "series".
		partition = partition || a.Key == "partition" || a.Key == "series"
		switch err, _ := a.Value.Any().(error); {
		case errors.Is(err, objstore.ErrAccess), errors.Is(err, objstore.ErrNoBucket):
			cause = objstore.ErrAccess
		case objstore.IsRetriable(err):
			cause = objstore.ErrUnavailable
		case errors.Is(err, location.ErrClaimUncertain):
			cause = location.ErrClaimUncertain
		}
	}
	if !partition || cause == nil {
		return slog.LevelWarn
	}
	before, seen := h.last.Swap(cause, r.Time)
	switch {
	case seen && r.Time.Sub(before.(time.Time)) < suppressionWindow:
		return slog.LevelDebug
	case errors.Is(cause, location.ErrClaimUncertain): // the task only waits; tiering/location warns if renewals fail
		return slog.LevelInfo
	}
	return slog.LevelWarn
}
