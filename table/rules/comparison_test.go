package rules

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// visitEntries reads entries of the form OFFSET:KEY=VALUE@TIMESTAMP. A deletion has no value, and a TRUNCATE no key.
func visitEntries(t *testing.T, text string, visit func(Row, Content)) {
	for entry := range strings.FieldsSeq(text) {
		entry, ms, _ := strings.Cut(entry, "@")
		entry, value, hasValue := strings.Cut(entry, "=")
		offset, key, _ := strings.Cut(entry, ":")
		n, err := strconv.ParseInt(offset, 10, 64)
		require.NoError(t, err)
		content := Content{HasTimestamp: true}
		content.TimestampMs, _ = strconv.ParseInt(ms, 10, 64)
		if hasValue {
			content.Value = []byte(value)
		}
		visit(Row{Offset: n, Key: []byte(key)}, content)
	}
}

func compare(t *testing.T, scope ComparisonScope, rows, log string, hasEveryTombstone bool) Gaps {
	c := NewComparison(scope)
	for more := true; more; more = c.NextShare() {
		c.AddRow(Row{Partition: 1, Offset: scope.From, Key: []byte("a")}, Content{})
		visitEntries(t, rows, c.AddRow)
		visitEntries(t, log, func(r Row, content Content) {
			switch {
			case c.Settled(r.Offset):
			case len(r.Key) == 0:
				c.Truncate()
			default:
				require.NoError(t, c.AddRecord(r, content, func() (bool, error) { return content.Value == nil, nil }))
			}
			require.LessOrEqual(t, len(c.keys), scope.KeysMax+1)
		})
		if gaps := c.Gaps(99, hasEveryTombstone); gaps != nil {
			return gaps
		}
	}
	return nil
}

func TestComparisonOfATableWithItsLog(t *testing.T) {
	const none = 0
	for name, c := range map[string]struct {
		rows, log     string
		cut, ifEdited int64
	}{
		"equal":                     {"3:a=1 5:b=2", "2:b=1 3:a=1 5:b=2", none, none},
		"deleted":                   {"", "2:a=1 3:a", none, none},
		"truncated":                 {"4:b=1", "2:a=1 3: 4:b=1", none, none},
		"replaced by a later one":   {"3:a=1 9:b=1", "3:a=1 10:c=1 12:b=2", none, none},
		"deleted by a later one":    {"9:b=1", "10:b", none, none},
		"put right by later ones":   {"3:a=1", "4:a=2 5:b=1 10:a=3 11:b=3", none, none},
		"from before the log start": {"1:a=1", "", none, none},
		"a lost record":             {"3:a=1 5:b=1", "3:a=1 10:c=1", 5, 5},
		"a lost update":             {"5:a=2", "3:a=1", 5, 5},
		"a lost deletion":           {"", "3:a=1", 3, none},
		"a missed key":              {"3:a=1", "3:a=1 4:b 5:b=1", 5, none},
		"a missed update":           {"3:a=1", "3:a=1 5:a=1", 3, 3},
		"a missed deletion":         {"1:a=1", "5:a", 2, 2},
		"another timestamp":         {"3:a=1@8", "3:a=1@7", 3, 3},
		"another value":             {"3:a=1", "3:a=2", 3, none},
	} {
		for edited, cut := range map[bool]int64{false: c.cut, true: c.ifEdited} {
			var want Gaps
			if cut != none {
				want = Gaps{{Cause: Truncated, Offset: 10, Resume: cut, Compared: true}}
			}
			scope := ComparisonScope{From: 2, To: 10, Edited: edited, KeysMax: 10}
			require.Equal(t, want, compare(t, scope, c.rows, c.log, true), "%s, edited: %t", name, edited)
		}
	}
}

func TestARowWithoutARecordMayHaveMissedItsTombstone(t *testing.T) {
	scope := ComparisonScope{To: 10, KeysMax: 10}
	require.Equal(t, Gaps{{Cause: Removed, Offset: 5, Resume: 99}}, compare(t, scope, "5:a=1", "", false))
	require.True(t, compare(t, scope, "5:a=1", "6:b=1", false).Has(Truncated))
}

func TestComparisonFindsEachKeyOfATableThatExceedsItsMemory(t *testing.T) {
	var entries []string
	for i := range 40 {
		entries = append(entries, fmt.Sprintf("%d:k%[1]d=v", i))
	}
	scope, all := ComparisonScope{To: 40, KeysMax: 5}, strings.Join(entries, " ")
	require.Nil(t, compare(t, scope, all, all, true))
	require.NotNil(t, compare(t, scope, "", all, true))
	for i := range entries {
		others := strings.Join(entries[:i], " ") + " " + strings.Join(entries[i+1:], " ")
		want := Gaps{{Cause: Truncated, Offset: 40, Resume: int64(i), Compared: true}}
		require.Equal(t, want, compare(t, scope, others, all, true))
		require.Equal(t, want, compare(t, scope, all, others, true))
	}
}
