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

// adviceAttrs have the broker's own words. What looks like a command in any other attribute may be a client's.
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
			value = strconv.Quote(e.Attrs[key])
		}
		pairs[i] = quoteUnlessWord(key) + "=" + value
	}
	return strings.Join(pairs, " ")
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
