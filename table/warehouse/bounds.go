package warehouse

import (
	"context"
	"encoding/binary"
	"maps"
	"math"
	"path"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/parquet/metadata"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// verifiedDataFileSuffix is the name suffix of data files whose column min/max bounds were verified (table/rules T10).
// Unlike a table property, a file name survives rollbacks and manifest rewrites by other engines.
const verifiedDataFileSuffix = "-v2.parquet"

// countNaNs counts NaN values by field id. It omits lists and maps, whose contents no engine uses to skip files.
func countNaNs(field arrow.Field, column arrow.Array, counts map[int]int64) {
	var value func(int) float64
	switch column := column.(type) {
	case *array.Struct:
		for i, member := range field.Type.(*arrow.StructType).Fields() {
			countNaNs(member, column.Field(i), counts)
		}
		return
	case *array.Float32:
		value = func(i int) float64 { return float64(column.Value(i)) }
	case *array.Float64:
		value = column.Value
	default:
		return
	}
	var nans int64
	for i := range column.Len() {
		if math.IsNaN(value(i)) && column.IsValid(i) {
			nans++
		}
	}
	text, _ := field.Metadata.GetValue(table.ArrowParquetFieldIDKey)
	id, _ := strconv.Atoi(text)
	counts[id] += nans
}

// dropIncompleteColumnBounds removes a column's min/max statistics from all row groups unless they cover every value.
// They may not, because Parquet omits them for long values and ignores NaN, which query engines sort above all numbers.
func dropIncompleteColumnBounds(footer *metadata.FileMetaData, nans map[int]int64) (changed bool) {
	for i := range footer.Schema.NumColumns() {
		partial := nans[int(footer.Schema.Column(i).SchemaNode().FieldID())] > 0
		for _, group := range footer.RowGroups {
			chunk := group.Columns[i].MetaData
			s := chunk.Statistics
			partial = partial || s == nil || (s.GetNullCount() < chunk.NumValues && (s.MinValue == nil || s.MaxValue == nil))
		}
		for _, group := range footer.RowGroups {
			if s := group.Columns[i].MetaData.Statistics; partial && s != nil {
				s.Min = nil
				s.Max = nil
				s.MinValue = nil
				s.MaxValue = nil
				changed = true
			}
		}
	}
	return changed
}

// appendFooter appends a new footer to a closed Parquet file. Readers use only the last footer.
func appendFooter(out *buffer, footer *metadata.FileMetaData) error {
	n, err := footer.WriteTo(out, nil)
	if err == nil {
		_, err = out.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(n)), "PAR1"...))
	}
	return err
}

// columnsWithSuspectBounds returns the columns whose bounds an earlier release may have got wrong in a file.
func (t *Table) columnsWithSuspectBounds(schema *iceberg.Schema, f iceberg.DataFile) (ids []int) {
	if name := path.Base(f.FilePath()); !strings.HasPrefix(name, t.namePrefix()) ||
		strings.HasSuffix(name, verifiedDataFileSuffix) {
		return nil
	}
	for _, bounds := range []map[int][]byte{f.LowerBoundValues(), f.UpperBoundValues()} {
		for id := range bounds {
			switch field, _ := schema.FindFieldByID(id); field.Type.(type) {
			case iceberg.Float32Type, iceberg.Float64Type:
				ids = append(ids, id)
			case iceberg.StringType, iceberg.BinaryType, iceberg.FixedType:
				if len(f.SplitOffsets()) != 1 {
					ids = append(ids, id)
				}
			}
		}
	}
	return ids
}

// describeWithoutStats begins a copy of f's metadata.
func describeWithoutStats(spec iceberg.PartitionSpec, f iceberg.DataFile) (*iceberg.DataFileBuilder, error) {
	return iceberg.NewDataFileBuilder(spec, f.ContentType(), f.FilePath(), f.FileFormat(), f.Partition(), nil, nil,
		f.Count(), f.FileSizeBytes())
}

// withCorrectedStats returns a copy of f's metadata with NaN counts added, and without min/max bounds for
// dropBoundsOfIDs.
func (t *Table) withCorrectedStats(
	f iceberg.DataFile, nans map[int]int64, dropBoundsOfIDs []int,
) (iceberg.DataFile, error) {
	b, err := describeWithoutStats(t.spec, f)
	if err != nil {
		return nil, err
	}
	lower, upper := maps.Clone(f.LowerBoundValues()), maps.Clone(f.UpperBoundValues())
	for _, id := range dropBoundsOfIDs {
		delete(lower, id)
		delete(upper, id)
	}
	// Omit the value count of an all-NaN column. Otherwise Spark would skip the file for a filter like x > 1, which NaN
	// matches.
	values := maps.Clone(f.ValueCounts())
	maps.DeleteFunc(values, func(id int, n int64) bool { return nans[id] == n })
	return b.ColumnSizes(f.ColumnSizes()).ValueCounts(values).NullValueCounts(f.NullValueCounts()).NaNValueCounts(nans).
		LowerBoundValues(lower).UpperBoundValues(upper).SplitOffsets(f.SplitOffsets()).Build(), nil
}

// RepairBounds replaces some manifests whose column bounds may be wrong. It returns the number of files
// that it has repaired, which is 0 once none is left.
func (t *Table) RepairBounds(ctx context.Context) (files int, _ error) {
	if _, err := t.liveFiles(ctx); err != nil {
		return 0, err
	}
	c := snapshotChange{
		operation:  table.OpReplace,
		repaired:   map[string]bool{},
		position:   t.position,
		properties: iceberg.Properties{},
	}
	for url, entries := range t.manifests {
		for _, e := range entries {
			if e.doubtful {
				c.repaired[url], files = true, files+1
			}
		}
		if files >= maintenanceStepFilesMax {
			break
		}
	}
	if files == 0 {
		return 0, nil
	}
	return files, t.commitSnapshot(ctx, c)
}
