package warehouse

import (
	"context"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/internal/disk"
	"strandline/table/columns"
	"strandline/tiering/objstore/file"
)

func newTableOnDisk(t *testing.T) writer {
	return openTable(t, Warehouse{Store: file.Open(file.Config{FS: disk.OS(), Dir: t.TempDir()})})
}

// engine lets the Iceberg library change a table on disk, as another engine would.
type engine struct{ writer }

func (e engine) LoadTable(context.Context, table.Identifier) (*table.Table, error) {
	return table.New([]string{"events"}, e.meta, e.metaURL, func(context.Context) (iceio.IO, error) {
		return iceio.LocalFS{}, nil
	}, e), nil
}

func (e engine) CommitTable(
	ctx context.Context, _ table.Identifier, _ []table.Requirement, updates []table.Update,
) (table.Metadata, string, error) {
	e.must(e.commit(ctx, updates))
	return e.meta, e.metaURL, nil
}

func TestTheSummaryLeavesOutDeletedRows(t *testing.T) {
	w := newTableOnDisk(t)
	for day := firstDay; day < firstDay+2; day++ {
		rows, err := columns.NewRows(w.Layout())
		require.NoError(t, err)
		for i, reason := range []error{nil, errors.New("bad"), nil, nil, errors.New("bad")} {
			_ = rows.Add(
				&kgo.Record{Offset: 5*w.offset() + int64(i), Timestamp: day.Start()},
				columns.EncodedValue{Err: reason},
			)
		}
		f := w.NewFile(day, w.Schema())
		require.NoError(t, f.Write(rows.TakeBatch()))
		uploaded, err := w.Upload(t.Context(), f)
		require.NoError(t, err)
		w.must(w.add(uploaded))
	}
	w.edit(setProperty(table.WriteDeleteModeKey, "merge-on-read"))
	w.must(nil)
	other, _ := engine{w}.LoadTable(t.Context(), nil)
	_, err := other.Delete(t.Context(), iceberg.LessThan(iceberg.Reference("_offset"), int64(3)), nil)
	w.must(err)
	require.Equal(t, "3", summaryOf(w.meta.CurrentSnapshot())["total-position-deletes"])
	s := w.summary()
	require.Equal(t, []int64{7, 3, 2}, []int64{s.Rows, s.Bad, s.Files})

	w.warehouse.Retention = time.Hour
	_, err = w.Maintain(t.Context())
	w.must(err)
	require.Zero(t, w.summary().Rows, "the delete file outlives its data file")
}

func TestFilesOfAnotherPartitioningAreBeyondRetention(t *testing.T) {
	for _, c := range []struct {
		name   string
		bounds bool
		// old and young are the counts with a retention that the file's day has and has not passed.
		old, young int
	}{{"with statistics", true, 1, 0}, {"without statistics", false, 1, 1}} {
		t.Run(c.name, func(t *testing.T) {
			w := newTable(t)
			w.must(w.addRow())
			other := w.reopen()
			other.spec = iceberg.NewPartitionSpecID(w.spec.ID() + 1)
			require.NoError(t, other.commit(t.Context(), []table.Update{table.NewAddPartitionSpecUpdate(&other.spec, false)}))
			unpartitioned := other.spec
			other.must(nil)
			other.spec = unpartitioned
			file, err := iceberg.NewDataFileBuilder(other.spec, iceberg.EntryContentData, w.Location()+"/data/other.parquet",
				iceberg.ParquetFile, nil, nil, nil, 1, 100)
			require.NoError(t, err)
			if c.bounds {
				oldest := binary.LittleEndian.AppendUint64(nil, uint64(firstDay.Start().UnixMicro()))
				file.LowerBoundValues(map[int][]byte{w.layout.BuiltinColumn(columns.Timestamp).ID: oldest})
			}
			w.must(other.add(file.Build()))

			beyond := func(retention time.Duration) int {
				w.warehouse.Retention = retention
				w.maintain()
				return w.FilesBeyondRetention(time.Now())
			}
			require.Zero(t, beyond(0))
			require.Equal(t, c.young, beyond(time.Since(firstDay.Start())))
			require.Equal(t, c.old, beyond(time.Hour))
			w.must(nil)
			require.EqualValues(t, 1, w.summary().Rows, "the writer's own day is dropped")
		})
	}
}

func TestANewHintRemovesHadoopsChecksumOfTheOld(t *testing.T) {
	w := newTableOnDisk(t)
	w.put("metadata/.version-hint.text.crc", "crc")
	require.Len(t, w.keys(".crc"), 1)
	w.must(w.addRow())
	require.Empty(t, w.keys(".crc"))
}

func TestARowWithAnOverflowedTimestampIsStillFound(t *testing.T) {
	w := newTable(t)
	w.must(w.add(w.upload(func([]byte) columns.EncodedValue { return columns.EncodedValue{} },
		&kgo.Record{Timestamp: firstDay.Start()})))
	for later, want := range map[int64]bool{0: true, 1 << 58: true, 1: false, 1<<58 + 1: false} {
		found, err := w.HasRecord(t.Context(), &kgo.Record{Timestamp: time.UnixMilli(firstDay.Start().UnixMilli() + later)})
		require.NoError(t, err)
		require.Equal(t, want, found, later)
	}
}

func TestALatestValueTableRemembersAnotherEnginesDeletion(t *testing.T) {
	w := newLatestTable(t)
	w.apply("a=1", "b=1")
	w.apply("a=2")
	require.False(t, w.Edited())
	other, _ := engine{w}.LoadTable(t.Context(), nil)
	_, err := other.Delete(t.Context(), iceberg.EqualTo(iceberg.Reference("_value"), "1"), nil)
	w.must(err)
	require.True(t, w.Edited())
	deletion := w.meta.CurrentSnapshot().SnapshotID
	w.apply("c=1")
	w.edit(table.NewRemoveSnapshotsUpdate([]int64{deletion}, false))
	require.Nil(t, w.reopen().meta.SnapshotByID(deletion))
	require.True(t, w.reopen().Edited())
}
