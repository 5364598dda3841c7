package history

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// shared is an event of group g, with a delivery count.
func shared(kind Kind, verdict Verdict, deliveries int16, letters string) Event {
	e := span(kind, 0, letters)
	e.Group, e.Verdict, e.Deliveries = "g", verdict, deliveries
	return e
}

// drainedTo ends a history with a final log, and the dead letters of its offset 0.
func drainedTo(log string, letters ...Content) []Event {
	final := Event{Kind: Final, Partition: DeadLetterTopic, End: int64(len(letters))}
	for i, l := range letters {
		l.DeadLetter.Group = "g"
		final.Records = append(final.Records, Record{Offset: int64(i), Content: l})
	}
	return []Event{{Kind: Drained, Group: "g", Offset: int64(len(log))}, span(Final, 0, log), final}
}

func TestRulesOfQueues(t *testing.T) {
	var (
		all, onlyCommitted  = shared(Subscribed, "", 2, ""), shared(SubscribedCommitted, "", 2, "")
		accept, reject      = shared(VerdictSent, Accept, 1, "a"), shared(VerdictSent, Reject, 1, "a")
		confirmed, released = shared(VerdictConfirmed, Accept, 1, "a"), shared(VerdictConfirmed, Release, 1, "a")
		first, second       = shared(Delivered, "", 1, "a"), shared(Delivered, "", 2, "a")
		rejected, exhausted = Content{
			DeadLetter: DeadLetter{Rejected: true},
		}, Content{DeadLetter: DeadLetter{Deliveries: 2}}
		concurrent = second
	)
	concurrent.Asked = time.Unix(1, 0)
	for name, c := range map[string]struct {
		broken      Rule
		events, end []Event
	}{
		"never delivered": {NothingSkipped, []Event{all}, drainedTo("a")},
		"a refused acceptance": {
			NothingSkipped, []Event{all, accept, shared(VerdictRefused, Accept, 1, "a")}, drainedTo("a"),
		},
		"a lost letter":        {NothingSkipped, []Event{all, reject}, drainedTo("a")},
		"a reused offset":      {NothingSkipped, []Event{{Kind: Unprotected}, all, accept}, drainedTo("x")},
		"a committed record":   {NothingSkipped, []Event{onlyCommitted, asked, committed}, drainedTo("t+")},
		"after its acceptance": {StaysFinished, []Event{all, confirmed, second}, nil},
		"after its rejection":  {StaysFinished, []Event{all, shared(VerdictConfirmed, Reject, 1, "a"), second}, nil},
		"an aborted record":    {Atomic, []Event{onlyCommitted, shared(DeliveredCommitted, "", 1, "t"), aborted}, nil},
		"a forgotten attempt":  {AttemptsCount, []Event{all, released, first}, nil},
		"an attempt too many":  {AttemptsCount, []Event{all, shared(Delivered, "", 3, "a")}, nil},
		"nobody rejected it":   {DeadLettersHaveCause, []Event{all}, drainedTo("a", rejected)},
		"attempts were left": {
			DeadLettersHaveCause, []Event{all}, drainedTo("a", Content{DeadLetter: DeadLetter{Deliveries: 1}}),
		},
		"another value": {
			DeadLettersHaveCause, []Event{all}, drainedTo("a", Content{Sum: 1, DeadLetter: exhausted.DeadLetter}),
		},
		"an aborted letter":     {DeadLettersHaveCause, []Event{onlyCommitted, aborted}, drainedTo("t-", exhausted)},
		"another record":        {OneContent, []Event{all, span(Acked, 0, "b"), first}, nil},
		"an unknown outcome":    {"", []Event{all, first, accept, second}, drainedTo("a")},
		"perhaps deleted":       {"", []Event{all, {Kind: DeleteSent, Offset: 1}}, drainedTo("a")},
		"a concurrent fetch":    {"", []Event{all, confirmed, concurrent}, nil},
		"a repeated letter":     {"", []Event{all, reject}, drainedTo("a", rejected, rejected)},
		"exhausted":             {"", []Event{all, first, released, second}, drainedTo("a", exhausted)},
		"aborted and invisible": {"", []Event{onlyCommitted, aborted}, drainedTo("t-")},
	} {
		want := []Rule{c.broken}
		if c.broken == "" {
			want = nil
		}
		require.Equal(t, want, rulesBrokenBy(slices.Concat(c.events, c.end)), name)
	}
}
