package eventtext

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/event"
	"strandline/internal/textfile"
)

// leadingAttrs come first, in this order, because they say what an event is about.
var leadingAttrs = []string{
	"api",
	"action",
	"topic",
	"partition",
	"group",
	"broker",
	"item",
	"values",
	"principal",
	"remote",
}

// adviceAttrs have the broker's own words, and names in quotes. What looks like a command in any other attribute may be
// a client's.
var adviceAttrs = []string{"remedy", "err", "error", "cause", "reason"}

// Attrs returns an event's attributes as key=value on one line. It quotes any text that could pass for
// another attribute or line. A long error is replaced by its short form.
func Attrs(e report.Event) string {
	e.Attrs = withBriefErrors(e.Attrs)
	rank := func(key string) int {
		if i := slices.Index(leadingAttrs, key); i >= 0 {
			return i
		}
		return len(leadingAttrs)
	}
	keys := slices.Sorted(maps.Keys(e.Attrs))
	if e.Attrs["action"] != "" { // an admin action is no election, although ElectLeaders carries it
		keys = slices.DeleteFunc(keys, func(key string) bool { return key == "api" })
	}
	slices.SortStableFunc(keys, func(a, b string) int { return rank(a) - rank(b) })
	pairs := make([]string, len(keys))
	for i, key := range keys {
		value := quoteUnlessWord(e.Attrs[key])
		if slices.Contains(adviceAttrs, key) && strings.Contains(e.Attrs[key], "`") {
			value = quoteAdvice(e.Attrs[key])
		}
		pairs[i] = quoteUnlessWord(key) + "=" + value
	}
	return strings.Join(pairs, " ")
}

// quoteAdvice quotes a broker's message so that its own commands stay commands, and those in the names that it quotes
// do not. A name may hold quotes too, so all from the first quote to the last counts as a name.
func quoteAdvice(message string) string {
	from, to := strings.Index(message, `"`), strings.LastIndex(message, `"`)
	if from < 0 {
		return strconv.Quote(message)
	}
	if strings.HasSuffix(message, event.CutMark) { // the closing quote may be gone
		to = len(message)
	}
	return strconv.Quote(message[:from] + textfile.EscapeBackquotes(message[from:to]) + message[to:])
}

func withBriefErrors(attrs map[string]string) map[string]string {
	shown := maps.Clone(attrs)
	for key, brief := range attrs {
		if long, ok := strings.CutPrefix(key, event.BriefPrefix); ok {
			shown[long] = brief
			delete(shown, key)
		}
	}
	return shown
}

func quoteUnlessWord(text string) string {
	if text == "" || strings.ContainsAny(text, ` ="`) || output.SafeName(text) != text {
		return textfile.Quote(text)
	}
	return text
}
