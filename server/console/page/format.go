package page

import (
	"fmt"
	"html/template"
	"math"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"strandline/admin/output"
	"strandline/admin/units"
	"strandline/admin/usage"
	"strandline/internal/quantity"
)

var templateFuncs = template.FuncMap{
	"shown":       func(v any) string { return Shown(fmt.Sprint(v)) },
	"token":       newToken,
	"lag":         formatLag,
	"code":        func(line string) string { return output.EscapeInvisible([]byte(line), "\t") },
	"prose":       messageHTML,
	"heldUploads": HeldUploads,
	"command":     commandHTML,
	"tone":        GroupStateClass,
	"problem":     newErrorBox,
	"count":       formatCount,
	"counted":     CountWithNoun,
	"bytes":       numberFormatter(func(n float64) string { return units.Bytes(int64(n)) }),
	"rate":        numberFormatter(func(n float64) string { return units.Bytes(int64(math.Round(n))) + "/s" }),
	"millis":      numberFormatter(func(n float64) string { return units.Millis(int64(n)) }),
	"seconds": numberFormatter(func(n float64) string {
		return formatDuration(time.Duration(n * float64(time.Second)))
	}),
	"percent":  numberFormatter(func(n float64) string { return fmt.Sprintf("%.0f%%", 100*n) }),
	"money":    numberFormatter(output.Dollars),
	"width":    func(share float64) string { return fmt.Sprintf("%.1f", 100*min(max(share, 0), 1)) },
	"duration": formatDuration,
	"time":     timeElement,
	"ids": func(ids any) string {
		return output.OrDash(strings.Join(strings.Fields(strings.Trim(fmt.Sprint(ids), "[]")), ", "))
	},
	"url":      URL,
	"topicURL": func(name string) string { return URL("/console/topic", "name", name) },
	"groupURL": func(name string) string { return URL("/console/group", "name", name) },
	"recordURL": func(topic string, partition, offset any) string {
		return URL("/console/records", "topic", topic, "partition", partition, "offset", offset)
	},
}

var withoutJoiners = strings.NewReplacer("\u200c", "", "\u200d", "")

// Shown returns a user's text as a page shows it. That is output.SafeText, unless it would only escape the joiners that
// shape a script or an emoji.
func Shown(text string) string {
	plain := withoutJoiners.Replace(text)
	if plain != text && output.SafeText(plain) == plain && output.EscapeInvisible([]byte(text), "") == text {
		return text
	}
	return output.SafeText(text)
}

// formatLag formats a partition's lag, which is negative if a group has committed beyond the log's end.
func formatLag(lag output.OptionalInt) string {
	if lag.N < 0 {
		return formatCount(-lag.N) + " beyond the end"
	}
	return formatCount(lag)
}

// URL adds pairs of key and value to a path as its query.
func URL(path string, queryKeyValues ...any) string {
	separator := "?"
	for i := 0; i+1 < len(queryKeyValues); i += 2 {
		path += separator + url.QueryEscape(fmt.Sprint(queryKeyValues[i])) + "=" +
			url.QueryEscape(fmt.Sprint(queryKeyValues[i+1]))
		separator = "&"
	}
	return path
}

// unwrapNumber unwraps a pointer or an output.OptionalInt. The result is not valid if the number is missing.
func unwrapNumber(v any) reflect.Value {
	n := reflect.Indirect(reflect.ValueOf(v))
	if !n.IsValid() {
		return n
	}
	if known, ok := n.Interface().(output.OptionalInt); ok {
		if !known.OK {
			return reflect.Value{}
		}
		return reflect.ValueOf(known.N)
	}
	return n
}

// numberFormatter wraps format in a template function that accepts any numeric type and prints "-" for a missing value.
func numberFormatter(format func(float64) string) func(any) string {
	return func(v any) string {
		n := unwrapNumber(v)
		if !n.IsValid() {
			return "-"
		}
		return format(n.Convert(reflect.TypeFor[float64]()).Float())
	}
}

func formatCount(v any) string {
	if n := unwrapNumber(v); n.CanInt() {
		return humanize.Comma(n.Int()) // a float would round large offsets
	}
	return numberFormatter(func(n float64) string {
		if math.Abs(n) < 10 {
			return humanize.CommafWithDigits(math.Round(10*n)/10, 1)
		}
		return humanize.Commaf(math.Round(n))
	})(v)
}

// CountWithNoun formats a number with thousands separators, followed by its noun.
func CountWithNoun(v any, noun string) string {
	n := formatCount(v)
	if n != "1" {
		noun += "s"
	}
	return n + " " + noun
}

// formatDuration formats d, without the milliseconds once it reaches a second.
func formatDuration(d time.Duration) string {
	if d >= time.Second {
		d = d.Truncate(time.Second)
	}
	return units.Millis(d.Milliseconds())
}

// timeElement shows a time.Time or Unix milliseconds in UTC, as the commands do.
func timeElement(v any) template.HTML {
	var t time.Time
	if n := unwrapNumber(v); n.CanInt() && n.Int() >= 0 {
		t = time.UnixMilli(n.Int())
	} else if n.IsValid() {
		t, _ = n.Interface().(time.Time)
	}
	if t.IsZero() {
		return "-"
	}
	return template.HTML(t.UTC().Format(`<time datetime="2006-01-02T15:04:05.000Z">2006-01-02 15:04:05 UTC</time>`))
}

// ParseTime parses the value of an HTML datetime-local input as UTC. It also accepts the times that flags take.
func ParseTime(text string) (time.Time, error) {
	t, err := quantity.ParseTimeInUTC(strings.TrimSpace(text))
	if err != nil {
		return t, usage.Errorf("the time needs a date, as in 2026-01-31 or 2026-01-31 08:00")
	}
	return t, nil
}

// messageHTML renders a command-line message as HTML. Text between backquotes becomes code.
func messageHTML(message string) template.HTML {
	var lines []string
	for line := range strings.Lines(strings.TrimSpace(message)) {
		parts := strings.Split(Shown(strings.TrimSpace(line)), "`")
		html := ""
		for i, part := range parts {
			switch part = template.HTMLEscapeString(part); {
			case i%2 == 0:
				html += part
			case i == len(parts)-1:
				html += "`" + part
			default:
				html += "<code>" + part + "</code>"
			}
		}
		lines = append(lines, html)
	}
	return template.HTML(strings.Join(lines, "<br>"))
}

var flagPattern = regexp.MustCompile(` (--?[a-z][a-z-]{0,23})`)

// commandHTML renders a command line as HTML, marking each flag so that the browser does not wrap the line inside it.
func commandHTML(line string) template.HTML {
	return template.HTML(flagPattern.ReplaceAllString(template.HTMLEscapeString(line), ` <span class="nowrap">$1</span>`))
}

// GroupStateClass returns the colour class of a group's state.
func GroupStateClass(state string) string {
	switch state {
	case "Stable":
		return "ok"
	case "Empty", "Table", "Dead":
		return ""
	}
	return "warn"
}
