package mirror

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// logOf has one word for each offset: "." is a gap, "k=1" a value, "k" a tombstone and "=1" a record without a key.
// A leading "*" puts the record into a transaction, which "commit" or "abort" ends.
func logOf(words string) Records {
	var f Fetched
	for i, word := range strings.Fields(words) {
		o := recordbatch.Options{BaseOffset: cluster.Offset(i), Producer: &recordbatch.Producer{ID: 7}}
		switch word {
		case ".":
		case "commit":
			f.Records = append(f.Records,
				recordbatch.NewMarkerBatch(o, 1, recordbatch.Marker{Type: recordbatch.ControlCommit})...)
		case "abort":
			f.Records = append(f.Records,
				recordbatch.NewMarkerBatch(o, 1, recordbatch.Marker{Type: recordbatch.ControlAbort})...)
		default:
			word, o.Transactional = strings.CutPrefix(word, "*")
			key, value, _ := strings.Cut(word, "=")
			b := recordbatch.NewBuilder(o)
			b.Add(1, append([]byte(nil), key...), append([]byte(nil), value...))
			f.Records = b.AppendTo(f.Records)
		}
	}
	return func(yield func(Fingerprint, error) bool) {
		f.Fingerprints(func(p Fingerprint) bool { return yield(p, nil) })
	}
}

func TestCompareLogsAllowsOnlyWhatCompactionExplains(t *testing.T) {
	for _, c := range []struct {
		name, ours, theirs string
		want               Comparison
	}{
		{"equal", "a=1 b=1", "a=1 b=1 c=1", Comparison{true, -1, -1}},
		{"different", "a=1 b=1 c=1", "a=1 b=2 c=1", Comparison{true, 1, -1}},
		{"compacted on both sides", "a=1 . a=2 b=2", ". b=1 a=2 b=2", Comparison{true, -1, -1}},
		{"replaced past our end", "a=1", ". b=1 a=2", Comparison{false, -1, -1}},
		{"deleted past our end", "a=1", ". a", Comparison{false, -1, -1}},
		{"copied tombstone", "a=1 a b=1", ". . b=1", Comparison{true, -1, -1}},
		{"missed tombstone", "a=1 a=2 . b=1", ". . . b=1", Comparison{true, -1, 1}},
		{"missed value", ". b=1", "a=1 b=1", Comparison{true, -1, 0}},
		{"aborted", "*a=1 *a=2 abort", ". . . b=1", Comparison{false, -1, -1}},
		{"committed", "*a=1 commit", ". . b=1", Comparison{false, -1, 0}},
		{"replaced in a transaction", "a=1", ". *a=2 commit", Comparison{false, -1, -1}},
		{"replaced before its commit", "*a=1 a=2 commit", ". a=2 .", Comparison{true, -1, -1}},
		{"an aborted record replaces nothing", "a=1 *a=2 abort", ". . . *b=1 commit", Comparison{false, -1, 0}},
		{"an open transaction replaces nothing", "a=1", ". *a=2", Comparison{false, -1, 0}},
		{"no key", "=1", ". a=1", Comparison{false, -1, -1}},
	} {
		got, err := CompareLogs(logOf(c.ours), logOf(c.theirs), cluster.Offset(len(strings.Fields(c.ours))), true,
			erasedBelow(9))
		require.NoError(t, err)
		require.Equal(t, c.want, got, c.name)
	}
	got, err := CompareLogs(logOf("=1"), logOf(". =1"), 1, false, erasedBelow(0))
	require.NoError(t, err)
	require.Zero(t, got.Unmatched, "only compaction removes records without a key")
}

func TestCompareLogsFailsWithEitherLog(t *testing.T) {
	broken := errors.New("broken")
	failing := func(yield func(Fingerprint, error) bool) { yield(Fingerprint{}, broken) }
	_, err := CompareLogs(failing, logOf("a=1"), 1, true, erasedBelow(0))
	require.ErrorIs(t, err, broken)
	_, err = CompareLogs(logOf("a=1"), failing, 1, true, erasedBelow(0))
	require.ErrorIs(t, err, broken)
}

func erasedBelow(end cluster.Offset) func() cluster.Offset {
	return func() cluster.Offset { return end }
}

func TestCompareLogsAllowsErasedRecordsOnlyHereAndBelowTheFloor(t *testing.T) {
	for _, c := range []struct {
		name, ours, theirs string
		want               Comparison
	}{
		{"erased here", ". . c=1", "a=1 =1 c=1", Comparison{true, -1, -1}},
		{"erased on both sides", ". b=1 c=1", ". b=1 c=1", Comparison{true, -1, -1}},
		{"missing at the floor", ". b=1 . d=1", "a=1 b=1 c=1 d=1", Comparison{true, -1, 2}},
		{"missing at the source", "a=1 b=1 c=1", ". b=1 c=1", Comparison{true, -1, 0}},
		{"different below the floor", ". b=1 c=1", "a=1 b=2 c=1", Comparison{false, 1, -1}},
	} {
		end := cluster.Offset(len(strings.Fields(c.ours)))
		got, err := CompareLogs(logOf(c.ours), logOf(c.theirs), end, false, erasedBelow(2))
		require.NoError(t, err)
		require.Equal(t, c.want, got, c.name)
	}
}
