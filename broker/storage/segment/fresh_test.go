package segment

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAReaderSharesTheChecksOfOneThatIsManyFetchesAhead(t *testing.T) {
	var f freshBytes
	began := time.Unix(1_000_000, 0)
	needsCheck := func(r Range, now time.Time) bool {
		start, end := f.stale(r, now)
		return start < end
	}
	for at := int64(0); at < 100*verifiedSpansMax; at += 10 {
		require.True(t, needsCheck(Range{Start: at, End: at + 10}, began))
		f.addVerified(at, at+10, began)
	}
	require.False(t, needsCheck(Range{Start: 5, End: 35}, began.Add(freshFor-time.Millisecond)))
	require.True(t, needsCheck(Range{Start: 5, End: 35}, began.Add(freshFor)))

	f.addVerified(900, 910, began)
	require.True(t, needsCheck(Range{Start: 790, End: 810}, began), "nobody has checked the gap")
}
