package warehouse

import (
	"errors"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/table/columns"
	"strandline/table/rules"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

// firstDay is long past, so no test depends on the date.
const firstDay = rules.Day(10_000)

var origin = rules.StartPosition("id", []int64{0})

// writer commits to the table of the topic "events".
type writer struct {
	*Table
	t *testing.T
}

// openTable loads the table, and creates it if need be.
func openTable(t *testing.T, w Warehouse) writer {
	tbl := w.Table("events")
	t.Cleanup(tbl.Close)
	if errors.Is(tbl.Load(t.Context()), ErrNoTable) {
		require.NoError(t, tbl.Create(t.Context(), origin))
	}
	require.NoError(t, tbl.Load(t.Context()))
	return writer{tbl, t}
}

func newTable(t *testing.T) writer { return openTable(t, Warehouse{Store: mem.New()}) }

func (w writer) reopen() writer { return openTable(w.t, *w.warehouse) }

func (w writer) offset() int64 { return w.Position().Offsets[0] }

// must requires that a commit has succeeded, and loads its result.
func (w writer) must(err error) {
	w.t.Helper()
	require.NoError(w.t, err)
	require.NoError(w.t, w.Load(w.t.Context()))
}

// add commits files, and advances the position by one.
func (w writer) add(added ...iceberg.DataFile) error {
	return w.Append(w.t.Context(), added, rules.StartPosition("id", []int64{w.offset() + 1}), nil)
}

// describe describes a file of one row. The file does not exist, which is enough for commits.
func (w writer) describe(day rules.Day, name string) *iceberg.DataFileBuilder {
	field := w.spec.Field(0).FieldID
	b, err := iceberg.NewDataFileBuilder(w.spec, iceberg.EntryContentData, w.Location()+"/data/"+name,
		iceberg.ParquetFile,
		map[int]any{field: iceberg.Date(day)}, map[int]string{field: "date"}, nil, 1, 100)
	require.NoError(w.t, err)
	return b
}

func (w writer) addRow() error {
	return w.add(w.describe(firstDay, w.uniqueFileName(verifiedDataFileSuffix)).Build())
}

// upload writes a Parquet file with a row group for each record.
func (w writer) upload(read func(value []byte) columns.EncodedValue, records ...*kgo.Record) iceberg.DataFile {
	rows, err := columns.NewRows(w.Layout())
	require.NoError(w.t, err)
	file := w.NewFile(firstDay, w.Schema())
	for _, r := range records {
		require.NoError(w.t, rows.Add(r, read(r.Value)), "bad record")
		require.NoError(w.t, file.Write(rows.TakeBatch()))
		file.group = rowGroupBytesMax
	}
	uploaded, err := w.Upload(w.t.Context(), file)
	require.NoError(w.t, err)
	return uploaded
}

func (w writer) summary() Summary {
	s, err := w.Summarize(w.t.Context())
	require.NoError(w.t, err)
	return s
}

// edit commits as another engine would. The writer does not load the result.
func (w writer) edit(updates ...table.Update) {
	other := w.warehouse.Table("events").catalog
	_, _, err := other.load(w.t.Context())
	require.NoError(w.t, err)
	require.NoError(w.t, other.commit(w.t.Context(), nil, updates))
}

func setProperty(key, value string) table.Update {
	return table.NewSetPropertiesUpdate(iceberg.Properties{key: value})
}

const tableRoot = DefaultNamespace + "/events/"

func (w writer) put(name, text string) {
	require.NoError(w.t, w.files.put(w.t.Context(), w.Location()+"/"+name, objstore.NewBytesBody([]byte(text))))
}

// keys lists the table's objects whose names end in suffix.
func (w writer) keys(suffix string) (keys []string) {
	for info, err := range w.files.List(w.t.Context(), tableRoot, "") {
		require.NoError(w.t, err)
		if strings.HasSuffix(info.Key, suffix) {
			keys = append(keys, info.Key)
		}
	}
	return keys
}

func stops(err error) bool { return errors.As(err, new(*rules.StopError)) }
