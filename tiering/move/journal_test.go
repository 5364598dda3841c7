package move

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/journalobject"
	"strandline/tiering/journalobject/journaltest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

func TestTheTargetHasTheJournalUntilItHasTheSegmentsThatReplaceIt(t *testing.T) {
	f := newFixture(t)
	write := func(ms int64) journalobject.Object {
		return journaltest.Put(t, f.from.writer(), journalobject.Name{CutMs: ms}, journaltest.Records(f.tp, 0, 0, 9, 10))
	}
	copied := func() (times []int64) {
		listed, err := journalobject.List(t.Context(), f.to, f.to.writer().Layout)
		require.NoError(t, err)
		for _, o := range listed {
			require.NoError(t, o.Verify(t.Context(), f.to))
			times = append(times, o.Name.CutMs)
		}
		return times
	}
	first := write(1)
	_, err := f.move(t.Context())
	require.NoError(t, err)
	require.Equal(t, []int64{1}, copied())

	write(2)
	f.upload(t, f.replica.AddSegment(3, 100).Base, first.Modified)
	require.NoError(t, f.from.Delete(t.Context(), first.Key))
	f.to.Add(faultstore.Rule{Verb: objstore.VerbPut, Key: "*.seg", Class: objstore.ErrUnavailable})
	_, err = f.move(t.Context())
	require.Error(t, err)
	require.Equal(t, []int64{1, 2}, copied())

	f.to.Clear()
	_, err = f.move(t.Context())
	require.NoError(t, err)
	require.Equal(t, []int64{2}, copied())
}
