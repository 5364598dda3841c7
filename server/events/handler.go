package events

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/broker/security/audit"
	"strandline/internal/event"
)

const (
	// textBytesMax bounds a message or a value. It leaves the audit log's longest text whole.
	textBytesMax = audit.ChangeTextBytesMax + 16
	// attrBytesMax bounds the sum of an event's keys and values.
	attrBytesMax = 4 * textBytesMax
)

// Logger returns a logger that writes to l, and also gives r the events, whatever the level of l is.
func (r *Recorder) Logger(l *slog.Logger) *slog.Logger {
	return slog.New(&handler{recorder: r, log: l.Handler()})
}

type handler struct {
	recorder *Recorder
	log      slog.Handler
	attrs    []slog.Attr // of Logger.With
}

func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || h.log.Enabled(ctx, level)
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.recorder, h.log.WithAttrs(attrs), slices.Concat(h.attrs, attrs)}
}

// WithGroup qualifies only the log's keys. Events have plain keys, which the filters read.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.recorder, h.log.WithGroup(name), h.attrs}
}

// Handle queues the event first, because a write to the log can block.
func (h *handler) Handle(ctx context.Context, line slog.Record) error {
	if kind := kindOf(line); kind != "" {
		h.recorder.add(h.toEvent(kind, line))
	}
	if !h.log.Enabled(ctx, line.Level) {
		return nil
	}
	return h.log.Handle(ctx, line)
}

// kindOf returns the kind of event that a line is, or "" if it is none.
func kindOf(line slog.Record) (kind string) {
	if line.Level < slog.LevelInfo {
		return ""
	}
	if line.Level >= slog.LevelWarn {
		kind = event.Problem
	}
	for a := range line.Attrs {
		switch {
		case a.Key == audit.Key && a.Value.String() == audit.LoginFailed:
			return "" // the user's name may be a password
		case a.Key == audit.Key && (a.Value.String() == audit.Denied || a.Value.String() == audit.WouldDeny):
			return "" // the recorder counts them
		case a.Key == event.Key:
			kind = a.Value.String()
		}
	}
	return kind
}

func (h *handler) toEvent(kind string, line slog.Record) report.Event {
	attrs := attrSet{values: map[string]string{}}
	for a := range line.Attrs {
		attrs.add(a)
	}
	for _, a := range h.attrs {
		attrs.add(a)
	}
	return report.Event{Time: line.Time, Level: line.Level, Kind: kind, Message: cut(line.Message), Attrs: attrs.values}
}

// attrSet collects attributes as text, up to attrBytesMax. The first value of a key counts.
type attrSet struct {
	values map[string]string
	bytes  int
}

func (s *attrSet) add(a slog.Attr) {
	value := a.Value.Resolve()
	_, repeated := s.values[a.Key]
	switch {
	case value.Kind() == slog.KindGroup:
		for _, member := range value.Group() {
			s.add(member)
		}
	case repeated, a.Key == "", a.Key == event.Key, a.Key == audit.Key:
	case a.Key == "panic", a.Key == "stack": // a panic's value can be anything, such as a record
	default:
		text := valueText(value)
		s.set(a.Key, text)
		err, _ := value.Any().(error)
		if brief := shorten(text, err); brief != text {
			s.set(event.BriefPrefix+a.Key, brief)
		}
	}
}

func (s *attrSet) set(key, text string) {
	text = cut(text)
	s.bytes += len(key) + len(text)
	if s.bytes <= attrBytesMax {
		s.values[key] = text
	}
}

// briefError is an error with a short form, as those of the object store are.
type briefError interface {
	error
	Brief() string
}

// shorten puts the short form of each briefError in err's tree into text. What callers have added around it stays.
func shorten(text string, err error) string {
	if long, ok := errors.AsType[briefError](err); ok {
		text = strings.ReplaceAll(text, long.Error(), long.Brief())
	}
	for ; err != nil; err = errors.Unwrap(err) {
		if joined, ok := err.(interface{ Unwrap() []error }); ok {
			for _, one := range joined.Unwrap() {
				text = shorten(text, one)
			}
		}
	}
	return text
}

func valueText(v slog.Value) string {
	if list, ok := v.Any().([]string); ok {
		return strings.Join(list, ",")
	}
	return v.String()
}

func cut(text string) string {
	if len(text) > textBytesMax {
		return text[:textBytesMax] + event.CutMark
	}
	return text
}
