package history

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnErasureRemovesExactlyItsRecords(t *testing.T) {
	acked, sent, proven := span(Acked, 0, "abc"), span(EraseSent, 1, "b"), span(EraseProven, 1, "b")
	for name, c := range map[string]struct {
		events []Event
		want   []Rule
	}{
		"erased":                   {[]Event{acked, sent, span(Read, 0, "abc"), proven, span(Final, 0, "a.c")}, nil},
		"read after the proof":     {[]Event{acked, sent, proven, span(Read, 0, "abc")}, []Rule{StaysErased}},
		"another record is gone":   {[]Event{acked, sent, proven, span(Final, 0, "..c")}, []Rule{NoGap, NothingLost}},
		"concluded and erased":     {[]Event{span(Concluded, 0, "abc"), sent, proven, span(Final, 0, "a.c")}, nil},
		"bytes remain":             {[]Event{acked, sent, proven, {Kind: BytesRemain}}, []Rule{StaysErased}},
		"a recovery undoes a swap": {[]Event{sent, span(Stored, 0, "a.c"), span(Recovered, 0, "abc")}, []Rule{StaysErased}},
		"a recovery does the swap": {[]Event{sent, span(Stored, 0, "abc"), span(Recovered, 0, "a.c")}, nil},
	} {
		require.Equal(t, c.want, rulesBrokenBy(c.events), name)
	}
}
