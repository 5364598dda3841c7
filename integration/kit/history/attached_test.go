package history

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestAttachedRules adds events to the history of a source that has uploaded a plain, a committed and an aborted
// record.
func TestAttachedRules(t *testing.T) {
	began := time.Unix(1000, 0)
	plain := Record{Offset: 0, Content: Content{ID: ID{1, 0}}}
	committed := Record{Offset: 1, Content: Content{ID: ID{3, 0}, Txn: 1}}
	aborted := Record{Offset: 2, Content: Content{ID: ID{3, 1}, Txn: 2}}
	first, rewritten := []Object{{"first", 0, 3}}, []Object{{"rewritten", 0, 3}}
	uploads := []Event{
		{Kind: TxnCommitSent, Txn: 1},
		{Kind: TxnCommitted, Txn: 1},
		{Kind: TxnAborted, Txn: 2},
		{Kind: Uploaded, End: 3, Records: []Record{plain, committed, aborted}},
		{Kind: Listed, End: 3, Objects: first, Asked: began},
	}
	rewrite := Event{Kind: Uploaded, End: 3, Records: []Record{committed}}
	relisted := Event{Kind: Listed, End: 3, Objects: rewritten, Asked: began.Add(time.Hour)}
	frozen := Event{Kind: Frozen, Asked: began.Add(time.Minute)}
	for name, c := range map[string]struct {
		events []Event
		broken Rule
	}{
		"a whole read":            {[]Event{{Kind: Read, End: 3, Records: []Record{plain, committed, aborted}}}, ""},
		"a committed read":        {[]Event{{Kind: ReadCommitted, End: 3, Records: []Record{plain, committed}}}, ""},
		"a read after a rewrite":  {[]Event{rewrite, {Kind: Read, End: 3, Records: []Record{committed}}}, ""},
		"a read before a rewrite": {[]Event{{Kind: Read, End: 3, Records: []Record{committed}}, rewrite}, NoGap},
		"a hidden commit":         {[]Event{{Kind: ReadCommitted, End: 3, Records: []Record{plain}}}, NoGap},
		"a read past the list":    {[]Event{{Kind: Read, Offset: 3, End: 4}}, NoGap},
		"an aborted record": {
			[]Event{{Kind: ReadCommitted, End: 3, Records: []Record{plain, committed, aborted}}}, Atomic,
		},
		"a repeat":       {[]Event{{Kind: Read, End: 1, Records: []Record{plain, plain}}}, NoDuplicate},
		"another record": {[]Event{{Kind: Read, End: 1, Records: []Record{{}}}}, OneContent},
		"a reset":        {[]Event{{Kind: OutOfRange, Offset: 1}}, NoReset},
		"a reset after retention": {
			[]Event{
				{Kind: Listed, Offset: 2, End: 3, Objects: first}, {Kind: OutOfRange, Offset: 1}, {Kind: Restarted, Offset: 2},
			}, "",
		},
		"a start too high": {[]Event{{Kind: Restarted, Offset: 2}}, NoGap},
		"a truncation":     {[]Event{{Kind: Truncated, Offset: 3, End: 2}}, NoReset},
		"a write":          {[]Event{{Kind: AckedByLeader}}, StaysReadOnly},
		"a record on disk": {[]Event{{Kind: Replica, Records: []Record{plain}}}, StaysReadOnly},
		"two lists": {
			[]Event{{Kind: Adopted, End: 3, Objects: first}, relisted, {Kind: Adopted, End: 3, Objects: rewritten}}, "",
		},
		"an unknown list": {[]Event{{Kind: Adopted, End: 3, Objects: rewritten}}, ListsOneManifest},
		"a view of a later time": {
			[]Event{frozen, relisted, {Kind: Adopted, End: 3, Objects: rewritten}}, ListsOneManifest,
		},
		"a view that changes": {
			[]Event{frozen, {Kind: Adopted, End: 3, Objects: first}, {Kind: Adopted, End: 3, Objects: first}}, StaysFrozen,
		},
	} {
		events := slices.Concat(uploads, c.events)
		for i := range events {
			events[i].At = began.Add(time.Duration(i) * time.Second)
		}
		found := Check(events)
		if c.broken == "" {
			require.Empty(t, found, name)
			continue
		}
		require.Len(t, found, 1, name)
		require.Equal(t, c.broken, found[0].Rule, name)
	}
}
