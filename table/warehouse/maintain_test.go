package warehouse

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/table/columns"
	"strandline/table/rules"
)

// maintain does one step, and reports whether nothing was left to do.
func (w writer) maintain() bool {
	tidy, err := w.Maintain(w.t.Context())
	w.must(err)
	return tidy
}

func TestAMergeKeepsEveryRowAndThePosition(t *testing.T) {
	w := newTable(t)
	recordAt := func(offset int64) *kgo.Record {
		return &kgo.Record{Offset: offset, Timestamp: firstDay.Start(), Key: []byte("k"), Value: fmt.Append(nil, offset)}
	}
	var small []iceberg.DataFile
	for offset := range int64(5) {
		small = append(small,
			w.upload(func([]byte) columns.EncodedValue { return columns.EncodedValue{} }, recordAt(offset)))
	}
	w.must(w.add(small...))
	require.False(t, w.maintain())
	require.True(t, w.maintain())
	s := w.summary()
	require.Equal(t, []int64{1, 5, 0, 1}, []int64{s.Files, s.Rows, s.Bad, w.offset()})
	require.Subset(t, summaryOf(w.meta.CurrentSnapshot()), iceberg.Properties{
		"total-records":      "5",
		"total-data-files":   "1",
		"deleted-data-files": "5",
		"total-files-size":   fmt.Sprint(s.Bytes),
	})
	has := func(r *kgo.Record) bool {
		found, err := w.HasRecord(t.Context(), r)
		require.NoError(t, err)
		return found
	}
	for offset := range int64(6) {
		require.Equal(t, offset < 5, has(recordAt(offset)), "offset %d", offset)
	}
	other := recordAt(0)
	other.Key = []byte("other")
	require.False(t, has(other))
}

// table/rules T9.
func TestAFileIsDeletedOnlyOnceItIsOldAndInNoSnapshot(t *testing.T) {
	w := newTable(t)
	for _, name := range []string{"expired.parquet", "live.parquet", "orphan.parquet", "notes.txt"} {
		w.put("data/"+name, "x")
	}
	sweeper, later := w.reopen(), time.Now().AddDate(0, 0, 10) // the sweeper does not load the commits below
	w.must(w.add(w.describe(firstDay, "expired.parquet").Build(), w.describe(firstDay+1, "live.parquet").Build()))
	sweep := func(now time.Time) (left []string) {
		require.NoError(t, sweeper.deleteOrphans(t.Context(), now))
		for _, key := range w.keys(".parquet") {
			left = append(left, strings.TrimSuffix(path.Base(key), ".parquet"))
		}
		return left
	}
	w.warehouse.Retention, w.warehouse.NoMaintenance = time.Since((firstDay + 1).Start().Add(time.Hour)), true
	require.True(t, w.maintain())
	w.warehouse.NoMaintenance = false
	require.False(t, w.maintain())
	require.Equal(t, []string{"expired", "live", "orphan"}, sweep(time.Now().Add(rules.OrphanFileMinAge-time.Hour)))
	require.Equal(t, []string{"expired", "live"}, sweep(later))
	require.NoError(t, w.Expire(t.Context(), later))
	require.Equal(t, []string{"live"}, sweep(later))
	require.Len(t, w.keys(".txt"), 1)
	require.EqualValues(t, 1, w.reopen().summary().Rows)

	require.NoError(t, w.files.Delete(t.Context(), w.keys("-m0.avro")...))
	require.Error(t, sweeper.deleteOrphans(t.Context(), later))
	require.Len(t, w.keys(".parquet"), 1, "an unreadable manifest makes no orphans")
}

func TestExpiryFollowsTheTablesSettings(t *testing.T) {
	w := newTable(t)
	w.must(w.add())
	tagged := w.meta.CurrentSnapshot().SnapshotID
	for range 3 {
		w.must(w.add())
	}
	expire := func(updates ...table.Update) (left int, _ error) {
		w.edit(updates...)
		w.must(nil)
		err := w.Expire(t.Context(), time.Now().AddDate(0, 0, 10))
		return len(w.meta.Snapshots()), err
	}
	w.edit(table.NewSetSnapshotRefUpdate("audit", tagged, table.TagRef, 0, 0, 0))
	for i, c := range []struct {
		updates []table.Update
		left    int
		fails   bool
	}{
		{[]table.Update{setProperty(table.GCEnabledKey, "false")}, 4, false},
		{
			[]table.Update{setProperty(table.GCEnabledKey, "true"), setProperty(table.MinSnapshotsToKeepKey, "many")},
			4,
			true,
		},
		{[]table.Update{setProperty(table.MinSnapshotsToKeepKey, "2")}, 3, false},
		{[]table.Update{setProperty(table.MaxRefAgeMsKey, "1000")}, 2, false},
		{[]table.Update{setProperty(table.MinSnapshotsToKeepKey, "0")}, 1, false},
	} {
		left, err := expire(c.updates...)
		require.Equal(t, c.fails, err != nil, "step %d: %v", i, err)
		require.Equal(t, c.left, left, "step %d", i)
	}
	require.EqualValues(t, 4, w.reopen().offset())
}
