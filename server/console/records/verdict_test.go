package records

import (
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/consume"
	"strandline/broker/storage/recordbatch"
	"strandline/server/console/records/scan"
)

func viewOf(t *testing.T, query string, topic scan.Topic, p scan.Page) listView {
	t.Helper()
	values, err := url.ParseQuery("topic=orders&" + strings.TrimPrefix(query, listPath+"?"))
	require.NoError(t, err)
	q, err := parseRequest(values)
	require.NoError(t, err)
	return newListView(q, &topic, p)
}

func TestNoMatchNamesTheRangeThatWasRead(t *testing.T) {
	for query, want := range map[string]string{
		"":                                "No record matches.",
		"from=start&partition=2":          "No record in partition 2 matches.",
		"from=time&time=2026-01-31T08:00": "No record from that time on matches.",
		"offset=7":                        "No record from that offset on matches.",
		"before=Dg":                       "No older record matches.",
		"offset=7&after=Dg":               "No newer record matches.",
	} {
		require.Equal(t, want, viewOf(t, "q=x&"+query, scan.Topic{}, scan.Page{}).NoMatch(), query)
	}
}

func TestASearchThatMissedRecordsNeverSaysThatNoneMatches(t *testing.T) {
	failed := scan.Page{Failed: []scan.Log{{Err: errors.New("down")}}, Passed: 3, Unread: 7}
	for _, l := range []listView{
		viewOf(t, "q=x", scan.Topic{}, failed),
		viewOf(t, "q=x", scan.Topic{Held: []consume.Range{{}}}, scan.Page{}),
		viewOf(t, "q=x", scan.Topic{}, scan.Page{Ending: scan.OutOfBytes}),
		viewOf(t, "q=x", scan.Topic{}, scan.Page{Ending: scan.OutOfTime}),
	} {
		require.NotContains(t, l.NoMatch(), "matches")
	}
	require.EqualValues(t, 10, viewOf(t, "q=x", scan.Topic{}, failed).Offsets)
}

func TestAContinuedSearchKeepsWhatItKnows(t *testing.T) {
	rows := make([]scan.Record, recordsPerPage)
	rows[0].Err = errors.New("too large")
	first := viewOf(t, "q=x&offset=7", scan.Topic{},
		scan.Page{Records: rows, Ending: scan.OutOfTime, To: scan.Cursor{67}, Behind: 7, Passed: 60, Ahead: 3})
	last := viewOf(t, first.Continuation, scan.Topic{}, scan.Page{Behind: 67, Passed: 3})
	for _, l := range []listView{first, last} {
		require.True(t, l.Incomplete())
		require.Equal(t, []int64{recordsPerPage - 1, 7, 63}, []int64{l.Found, l.Earlier, l.Offsets})
	}
	require.Zero(t, last.scanQuery().Count, "the page is full")
}

func TestBlanksAroundASearchAreNoticed(t *testing.T) {
	for query, want := range map[string]bool{
		"q=id+": true, "q=%09id": true, "q=id%C2%A0": true, "q=id%E2%80%8B": true,
		"q=id": false, "q=an+id": false, "q=+": false, "q=id+&in=field": false,
	} {
		link := viewOf(t, query, scan.Topic{}, scan.Page{}).TrimmedSearch()
		require.Equal(t, want, link != "", query)
		require.Equal(t, want, strings.Contains(link, "q=id&"), query)
	}
}

func TestOnlyAMatchClearsTheDoubtAboutABinaryValue(t *testing.T) {
	request := func(query string, p scan.Page, value string) listView {
		l := viewOf(t, query, scan.Topic{}, p)
		filter, searched := l.filter(func([]byte) *scan.Decoded { return nil })
		filter(recordbatch.RecordView{Value: []byte(value)})
		l.addDoubt(nil, searched)
		return l
	}
	first := request("q=7", scan.Page{Ending: scan.OutOfTime}, "\x00\x07")
	require.True(t, first.Incomplete())
	require.Contains(t, request(first.Continuation, scan.Page{}, "8").NoMatch(), "incomplete")
	require.False(t, request(first.Continuation, scan.Page{Records: make([]scan.Record, 1)}, "7").Incomplete())

	first = request("q=n%3D7&in=field", scan.Page{Ending: scan.OutOfTime}, "not JSON")
	require.True(t, request(first.Continuation, scan.Page{Records: make([]scan.Record, 1)}, `{"n":7}`).Incomplete())
}
