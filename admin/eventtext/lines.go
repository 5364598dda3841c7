package eventtext

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"strconv"
	"strings"
	"time"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/event"
	"strandline/internal/textfile"
)

// Line is an event and its repeats.
type Line struct {
	report.Event // the first
	// Text is a sentence. Detail has the attributes of an event whose Text is only its log message.
	Text, Detail string
	// Origin names the client of a change or a denial.
	Origin string
	// Count is how often it happened, and Last is the time of the latest event.
	Count int64
	Last  time.Time
}

// Repeats says how often and until when it happened, or returns "" if it happened once.
func (l Line) Repeats() string {
	first, last := l.Time.UTC(), l.Last.UTC()
	switch {
	case l.Count < 2:
		return ""
	case last.Unix() == first.Unix():
		return fmt.Sprintf("%d times", l.Count)
	case last.Format(time.DateOnly) == first.Format(time.DateOnly):
		return fmt.Sprintf("%d times, until %sZ", l.Count, last.Format(time.TimeOnly))
	}
	return fmt.Sprintf("%d times, until %s", l.Count, last.Format(time.RFC3339))
}

// String returns all that people are shown of the event, apart from its time, node, level and kind.
func (l Line) String() string {
	text := l.Text
	if notes := strings.TrimPrefix(prefixed("; ", l.Origin)+prefixed("; ", l.Repeats()), "; "); notes != "" {
		text += " (" + notes + ")"
	}
	return text + prefixed("  ", l.Detail)
}

func lineOf(e report.Event) Line {
	l := Line{Event: e, Count: 1, Last: e.Time}
	switch e.Kind {
	case event.Change:
		// The items and values are the client's, and the sentence gives no advice.
		l.Text, l.Origin = textfile.EscapeBackquotes(changeSentence(e)), origin(e)
	case event.Denied:
		l.Text, l.Origin = denialSentence(e), origin(e)
		l.Count, _ = strconv.ParseInt(e.Attrs["count"], 10, 64)
	case event.FailedLogins:
		l.Text = "a login failed; only the log names the user"
		l.Count, _ = strconv.ParseInt(e.Attrs["count"], 10, 64)
	default:
		l.Text, l.Detail = e.Message, Attrs(e)
	}
	return l
}

func denialSentence(e report.Event) string {
	verb := "was denied"
	if e.Attrs["report_only"] != "" {
		verb = "was allowed only by authorizer.report.only"
	}
	return fmt.Sprintf(
		"%s %s, first for %s on %s %s",
		output.SafeName(cmp.Or(e.Attrs["principal"], "one of many principals")),
		verb,
		e.Attrs["operation"],
		e.Attrs["resource"],
		quoteUnlessWord(e.Attrs["name"]),
	)
}

// repeatGapMax is the longest pause within one line's repeats. After a longer one, it is another incident.
const repeatGapMax = time.Hour

// Lines words events, which must be in the order of their times, and folds repeats into the line of the first.
//
// Folding never hides an order that matters. A change repeats only the latest change of the same thing, so a value that
// goes back and forth gets a line each time. A problem does not repeat one from before its node's restart, or from
// before the end of an outage.
func Lines(events []report.Event) (lines []Line) {
	type run struct {
		content string
		line    int
	}
	latest := map[string]run{}
	turns := map[cluster.BrokerID]int{}
	for _, e := range events {
		l := lineOf(e)
		var subject, content string
		switch e.Kind {
		case event.Change:
			subject, content = changeSubject(e), steadyAttrs(e)
		case event.Denied, event.FailedLogins:
			subject = fmt.Sprintln(e.Kind, e.Node, e.Attrs["principal"], e.Attrs["report_only"])
		case event.Problem:
			subject = fmt.Sprintln(e.Kind, e.Node, turns[e.Node], e.Level, e.Message, steadyAttrs(e))
		case event.Start, event.Resolved:
			turns[e.Node]++
		}
		r, seen := latest[subject]
		if subject != "" && seen && r.content == content && e.Time.Sub(lines[r.line].Last) <= repeatGapMax {
			lines[r.line].Count += l.Count
			lines[r.line].Last = e.Time
			continue
		}
		latest[subject] = run{content, len(lines)}
		lines = append(lines, l)
	}
	return lines
}

// changeSubject is equal for changes of which one can undo the other.
func changeSubject(e report.Event) string {
	item := e.Attrs["item"]
	switch api := e.Attrs["api"]; {
	case api == "CreateAcls", api == "DeleteAcls", api == "AlterClientQuotas":
		return "entry " + item
	case api == "AlterUserScramCredentials":
		_, credential, _ := strings.Cut(item, " ") // without the verb
		return credential
	case api == "SchemaRegistry":
		_, rest, _ := strings.Cut(item, `"`)
		subject, _, _ := strings.Cut(rest, `"`)
		return "subject " + subject
	case e.Attrs["group"] != "":
		return "group " + e.Attrs["group"]
	}
	return "topic " + e.Attrs["topic"]
}

// steadyAttrs returns the attributes without what differs between repeats: clients' ports, and counters of attempts.
func steadyAttrs(e report.Event) string {
	e.Attrs = maps.Clone(e.Attrs)
	for _, key := range []string{"suppressed", "attempt", "attempts", "failures", "retry_in", "note"} {
		delete(e.Attrs, key)
	}
	for _, key := range []string{"remote", "client"} {
		if host, _, err := net.SplitHostPort(e.Attrs[key]); err == nil {
			e.Attrs[key] = host
		}
	}
	return Attrs(e)
}
