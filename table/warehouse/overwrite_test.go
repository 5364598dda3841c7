package warehouse

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/internal/disk"
	"strandline/table/columns"
	"strandline/table/rules"
	"strandline/tiering/objstore/file"
)

func newLatestTable(t *testing.T) writer {
	return openTable(t, Warehouse{Store: file.Open(file.Config{FS: disk.OS(), Dir: t.TempDir()}), Mode: rules.Latest})
}

// change prepares a commit of records, which are given as KEY=VALUE, or as KEY for a tombstone.
func (w writer) change(texts ...string) (*Overwrite, rules.Position) {
	changes, offset := rules.NewChanges(), w.offset()
	var records []*kgo.Record
	for _, text := range texts {
		key, value, hasValue := bytes.Cut([]byte(text), []byte("="))
		changes.Add(rules.Row{Offset: offset, Key: key})
		if hasValue {
			records = append(records, &kgo.Record{Offset: offset, Key: key, Value: value})
		}
		offset++
	}
	var added []iceberg.DataFile
	if records != nil {
		added = append(added, w.upload(func([]byte) columns.EncodedValue { return columns.EncodedValue{} }, records...))
	}
	return w.NewOverwrite(added, changes, time.Now()), rules.StartPosition("id", []int64{offset})
}

func (w writer) finish(o *Overwrite, to rules.Position) error {
	for ready := false; !ready; {
		var err error
		ready, err = o.Advance(w.t.Context())
		require.NoError(w.t, err)
	}
	return o.Commit(w.t.Context(), to, nil)
}

func (w writer) apply(texts ...string) {
	w.t.Helper()
	w.must(w.finish(w.change(texts...)))
}

func (w writer) values() (values []string) {
	tasks, err := w.planWholeFiles(w.t.Context(), iceberg.AlwaysTrue{})
	require.NoError(w.t, err)
	for _, task := range tasks {
		require.NoError(w.t, w.readFile(w.t.Context(), task, []string{"_value"}, func(batch arrow.RecordBatch) error {
			for i := range int(batch.NumRows()) {
				values = append(values, string([]byte(batch.Column(0).ValueStr(i))))
			}
			return nil
		}))
	}
	slices.Sort(values)
	return values
}

func (w writer) deleteAsAnotherEngine(value string) {
	w.edit(setProperty(table.WriteDeleteModeKey, "merge-on-read"))
	other := w.reopen()
	loaded, _ := engine{other}.LoadTable(w.t.Context(), nil)
	_, err := loaded.Delete(w.t.Context(), iceberg.EqualTo(iceberg.Reference("_value"), value), nil)
	require.NoError(w.t, err)
}

func TestOnlyFilesWithAStaleRowAreRewritten(t *testing.T) {
	w := newLatestTable(t)
	w.apply("a=a1", "b=b1", "=empty1")
	w.apply("c=c1", "d=d1")
	require.Zero(t, w.LastCommitCost().RewrittenBytes, "new keys alone")
	require.Equal(t, table.OpAppend, w.meta.CurrentSnapshot().Summary.Operation)

	o, to := w.change("a=a2", "a=a3", "=empty2", "e=e1", "e")
	w.must(w.finish(o, to))
	require.Equal(t, []string{"a3", "b1", "c1", "d1", "empty2"}, w.values())
	require.Equal(t, table.OpOverwrite, w.meta.CurrentSnapshot().Summary.Operation)
	require.Equal(t, "1", summaryOf(w.meta.CurrentSnapshot())["deleted-data-files"])
	require.Equal(t, "5", summaryOf(w.meta.CurrentSnapshot())["total-records"])
	require.Positive(t, w.LastCommitCost().RewrittenBytes)
	superseded, _ := o.Superseded()
	require.EqualValues(t, 2, superseded)

	require.Len(t, w.keys(".parquet"), 5)
	require.NoError(t, o.DeleteLeftovers(t.Context()))
	require.Len(t, w.keys(".parquet"), 4, "no snapshot has the file with a2 and e1")
	require.NoError(t, w.Expire(t.Context(), time.Now().Add(2*time.Hour)))
	require.Len(t, w.keys(".parquet"), 3)

	w.apply("a", "b", "c", "d", "")
	require.Empty(t, w.values())
	w.apply("a=a4")
	require.Equal(t, []string{"a4"}, w.values())
}

func TestAConflictRepeatsOnlyTheWorkOnChangedFiles(t *testing.T) {
	w := newLatestTable(t)
	w.apply("a=a1", "b=b1", "c=c1")
	w.apply("d=d1", "e=e1")
	o, to := w.change("a", "d")
	w.reopen().apply("f=f1")
	require.ErrorIs(t, w.finish(o, to), ErrConflict)
	require.Len(t, o.uploaded, 2)
	w.must(nil)
	w.deleteAsAnotherEngine("b1")
	require.ErrorIs(t, w.finish(o, to), ErrConflict)
	require.Len(t, o.uploaded, 2, "the files were the same")
	w.must(nil)
	w.must(w.finish(o, to))
	require.Equal(t, []string{"c1", "e1", "f1"}, w.values())
}

func TestRowsUnderDeleteFilesLeaveTheStore(t *testing.T) {
	w := newLatestTable(t)
	w.apply("a=a1", "b=b1")
	w.deleteAsAnotherEngine("b1")
	w.must(nil)
	w.apply("b")
	require.Equal(t, []string{"a1"}, w.values())
	require.Equal(t, "1", summaryOf(w.meta.CurrentSnapshot())["total-records"])
	require.NoError(t, w.Expire(t.Context(), time.Now().Add(2*time.Hour)))
	require.Len(t, w.keys(".parquet"), 1, "neither the old file nor the delete file")
}

func TestSmallFilesOfALatestValueTableAreMerged(t *testing.T) {
	w := newLatestTable(t)
	for i := range 10 {
		w.apply(fmt.Sprintf("%d=%[1]d", i))
	}
	w.maintain()
	require.Less(t, w.summary().Files, int64(9))
	w.apply("3=three")
	require.Equal(t, []string{"0", "1", "2", "4", "5", "6", "7", "8", "9", "three"}, w.values())
}

func TestALargeFileIsRewrittenInParts(t *testing.T) {
	w := newLatestTable(t)
	random := rand.NewChaCha8([32]byte{})
	var texts []string
	for i := range 70 {
		value := make([]byte, 1<<20)
		_, _ = random.Read(value)
		texts = append(texts, fmt.Sprintf("%d=%s", i, value))
	}
	w.apply(texts...)
	w.apply("7")
	s := w.summary()
	require.Equal(t, []int64{69, 2}, []int64{s.Rows, s.Files})
}

func TestADroppedKeyColumnStopsTheTable(t *testing.T) {
	for _, addedAgain := range []bool{false, true} {
		w := newLatestTable(t)
		w.apply("a=a1")
		fields := slices.DeleteFunc(w.Schema().Fields(), func(f iceberg.NestedField) bool { return f.Name == columns.Key })
		if addedAgain {
			fields = append(fields, iceberg.NestedField{ID: 100, Name: columns.Key, Type: iceberg.PrimitiveTypes.Binary})
		}
		w.edit(table.NewAddSchemaUpdate(iceberg.NewSchema(9, fields...)), table.NewSetCurrentSchemaUpdate(-1))
		err := w.Load(t.Context())
		require.True(t, stops(err))
		require.ErrorContains(t, err, "dropped the column _key")
	}
}

// Earlier releases stop at a table without their position, and at one that is not partitioned by day.
func TestALatestValueTableLacksWhatEarlierReleasesNeed(t *testing.T) {
	w := newLatestTable(t)
	w.apply("a=a1")
	require.NotContains(t, w.meta.Properties(), "strandline.position")
	require.NotContains(t, summaryOf(w.meta.CurrentSnapshot()), "strandline.position")
	require.Zero(t, w.spec.NumFields())
}

func TestWhyValuesStay(t *testing.T) {
	w := newLatestTable(t)
	why := func() string {
		cause, err := w.WhyValuesStay(t.Context())
		require.NoError(t, err)
		return cause
	}
	require.Empty(t, why())
	w.edit(setProperty(table.GCEnabledKey, "false"))
	w.must(nil)
	require.Contains(t, why(), "gc.enabled=false")
	w.warehouse.NoMaintenance = true
	require.Contains(t, why(), "--no-maintenance")
}
