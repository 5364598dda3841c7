package history

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARecoveredLogHasWhatTheStoreHad(t *testing.T) {
	var sent []Record
	for n := range int32(4) {
		sent = append(sent, Record{Offset: int64(n), Content: Content{ID: ID{Producer: 1, Number: n}}})
	}
	for name, c := range map[string]struct {
		records []Record
		want    []Rule
	}{
		"the same":        {sent[:3], nil},
		"a later upload":  {sent, nil},
		"an early end":    {sent[:2], []Rule{StoreReturns}},
		"a late start":    {sent[1:], []Rule{StoreReturns}},
		"a hole":          {[]Record{sent[0], sent[2]}, []Rule{NoGap, StoreReturns}},
		"a strange entry": {[]Record{sent[0], sent[1], sent[2], {Offset: 3}}, []Rule{NothingInvented}},
	} {
		var broken []Rule
		for _, v := range Check([]Event{
			{Kind: Sent, Records: sent},
			{Kind: Stored, End: 3, Records: sent[:3]},
			{Kind: Recovered, Offset: c.records[0].Offset, End: c.records[len(c.records)-1].Offset + 1, Records: c.records},
		}) {
			broken = append(broken, v.Rule)
		}
		require.Equal(t, c.want, broken, name)
	}
}
