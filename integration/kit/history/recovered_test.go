package history

import (
	"testing"
	"time"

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

func TestTheJournalReturnsWhatWasAcknowledgedInTime(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	var sent []Record
	for n := range int32(4) {
		sent = append(sent, Record{Offset: int64(n), Content: Content{ID: ID{Producer: 1, Number: n}}})
	}
	sent[2].Txn = 1
	for name, c := range map[string]struct {
		records, committed []Record
		want               []Rule
	}{
		"all":                  {sent[1:], sent[1:], nil},
		"without a late one":   {sent[1:3], sent[1:3], nil},
		"without an early one": {sent[1:2], sent[1:2], []Rule{JournalKeepsUp}},
		"with a lost commit":   {sent[1:3], sent[1:2], []Rule{JournalKeepsUp}},
		"with a deleted one":   {sent, sent, []Rule{StaysDeleted}},
	} {
		var broken []Rule
		for _, v := range Check([]Event{
			{Kind: Sent, Records: sent},
			{At: at(1), Kind: Acked, Records: sent[:3]},
			{At: at(2), Kind: DeleteSent, Offset: 1},
			{At: at(2), Kind: Deleted, Offset: 1},
			{At: at(3), Kind: TxnCommitSent, Txn: 1},
			{At: at(4), Kind: TxnCommitted, Txn: 1},
			{At: at(6), Kind: Acked, Records: sent[3:]},
			{At: at(7), Kind: Journaled, Asked: at(5)},
			{Kind: Recovered, Offset: c.records[0].Offset, End: c.records[len(c.records)-1].Offset + 1, Records: c.records},
			{At: at(9), Kind: ReadCommitted, Records: c.committed},
		}) {
			broken = append(broken, v.Rule)
		}
		require.Equal(t, c.want, broken, name)
	}
}

// Only a manifest saves a trim, and none is written while the brokers await their claims. The journal needs no claim.
func TestATrimMayComeBackOnlyWhileClaimsAreAwaited(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	var sent []Record
	for n := range int32(3) {
		sent = append(sent, Record{Offset: int64(n), Content: Content{ID: ID{Producer: 1, Number: n}}})
	}
	for name, c := range map[string]struct {
		awaited bool
		records []Record // each recovered log has the trimmed record
		want    []Rule
	}{
		"claims held":                     {false, sent, []Rule{StaysDeleted}},
		"claims awaited":                  {true, sent, nil},
		"claims awaited, and a lost tail": {true, sent[:2], []Rule{JournalKeepsUp}},
	} {
		events := []Event{
			{Kind: Sent, Records: sent},
			{At: at(1), Kind: Acked, Records: sent},
			{At: at(2), Kind: DeleteSent, Offset: 1},
			{At: at(2), Kind: Deleted, Offset: 1},
		}
		if c.awaited {
			events = append(events, Event{At: at(7), Kind: ClaimsAwaited})
		}
		events = append(events,
			Event{At: at(7), Kind: Journaled, Asked: at(5)},
			Event{Kind: Recovered, End: int64(len(c.records)), Records: c.records},
		)
		var broken []Rule
		for _, v := range Check(events) {
			broken = append(broken, v.Rule)
		}
		require.Equal(t, c.want, broken, name)
	}
}
