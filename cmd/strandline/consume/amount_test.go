package consume

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/client"
	"strandline/admin/report"
)

func TestASearchSaysHowMuchItMustReadIfThatIsMuch(t *testing.T) {
	require.Empty(t, searchAmount{offsets: 5000, stored: report.StoredRemainder{Bytes: 1 << 20}, lacksIndex: true}.note())
	require.Equal(t, "the search reads up to 900 records; those in the object store take about 3.0 GiB",
		searchAmount{offsets: 900, stored: report.StoredRemainder{Bytes: 3 << 30}}.note())

	for place, namesKey := range map[string]bool{"exact": true, "value": false} {
		synctest.Test(t, func(t *testing.T) {
			var notes strings.Builder
			f := consumeFlags{Flags: client.FlagsWithDialer(refusingBroker{}.dial, "broker:9092", 3*time.Second)}
			f.Stderr, f.search, f.searchIn, f.searcher = &notes, []string{"k"}, place, &searcher{}
			f.planSearch(t.Context(), "t", map[int32]offsetSpan{0: {from: 100_000, end: 300_000}})
			require.Contains(t, notes.String(), "the search reads up to 200000 records")
			require.Equal(t, namesKey, strings.Contains(notes.String(), "remote.key.index.enable"), notes.String())
			time.Sleep(time.Second) // the broker finishes its last answers
		})
	}
}
