package warehouse

import (
	"context"
	"errors"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/util"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/metadata"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"strandline/table/rules"
)

// rowGroupBytesMax bounds the Arrow data of a row group, and so the memory of its writer and its readers.
const rowGroupBytesMax = 32 << 20

// DataFile is a Parquet file with the rows of one day, or of any days in a latest-value table. It is in memory until Upload.
type DataFile struct {
	Day    rules.Day
	schema *iceberg.Schema
	url    string
	out    buffer
	writer *pqarrow.FileWriter    // nil before the first batch
	group  int64                  // the Arrow bytes in the current row group
	nans   map[int]int64          // counts of NaN values, by field id
	footer *metadata.FileMetaData // nil until the file has ended
}

// NewFile begins a file for batches that have a schema of this table.
func (t *Table) NewFile(day rules.Day, schema *iceberg.Schema) *DataFile {
	folder := t.Location() + "/data/"
	if !t.mode.KeepsLatest() {
		folder += day.String() + "/"
	}
	return &DataFile{
		Day:    day,
		schema: schema,
		nans:   map[int]int64{},
		url:    folder + t.uniqueFileName(verifiedDataFileSuffix),
	}
}

// Bytes is an upper estimate of the file's memory.
func (f *DataFile) Bytes() int64 { return f.out.Size() + f.group }

// IsFull reports whether a file with new records should end. In a latest-value table it ends near the target size, which
// it passes by up to a row group.
func (t *Table) IsFull(f *DataFile) bool {
	return t.mode.KeepsLatest() && f.out.Size() >= t.mode.TargetFileBytes()*3/4
}

// Write adds a batch and releases it.
func (f *DataFile) Write(batch arrow.RecordBatch) (err error) {
	defer batch.Release()
	if f.writer == nil {
		properties := []parquet.WriterProperty{
			parquet.WithCompression(compress.Codecs.Zstd), parquet.WithDictionaryPageSizeLimit(128 << 10),
		}
		for _, distinct := range []string{"_offset", "_raw", "_value"} {
			properties = append(properties, parquet.WithDictionaryFor(distinct, false))
		}
		f.writer, err = pqarrow.NewFileWriter(batch.Schema(), &f.out, parquet.NewWriterProperties(properties...),
			pqarrow.DefaultWriterProps())
	} else if f.group >= rowGroupBytesMax {
		f.group, err = 0, f.writer.NewBufferedRowGroupChecked()
	}
	if err != nil {
		return err
	}
	for i, field := range batch.Schema().Fields() {
		countNaNs(field, batch.Column(i), f.nans)
	}
	f.group += util.TotalRecordSize(batch)
	return f.writer.WriteBuffered(batch)
}

func (f *DataFile) finish() (err error) {
	if err = f.writer.Close(); err != nil || f.footer != nil {
		return err
	}
	if f.footer, err = f.writer.FileMetadata(); err == nil && dropIncompleteColumnBounds(f.footer, f.nans) {
		err = appendFooter(&f.out, f.footer)
	}
	return err
}

// Upload ends a file and puts it into the store. It may be repeated after an error.
func (t *Table) Upload(ctx context.Context, f *DataFile) (iceberg.DataFile, error) {
	if f.writer == nil {
		return nil, errors.New("the data file has no rows")
	}
	if err := f.finish(); err != nil {
		return nil, &rules.StopError{Err: err}
	}
	partition := map[int]any{}
	if !t.mode.KeepsLatest() {
		partition[t.spec.Field(0).FieldID] = iceberg.Date(f.Day)
	}
	described, err := table.DataFileFromMetadata(table.DataFileArgs{
		Schema:          f.schema,
		Spec:            t.spec,
		Format:          iceberg.ParquetFile,
		Metadata:        f.footer,
		FilePath:        f.url,
		FileSize:        f.out.Size(),
		Content:         iceberg.EntryContentData,
		PartitionValues: partition,
		Properties:      t.meta.Properties(),
		FormatVersion:   2,
	})
	if err == nil {
		described, err = t.withCorrectedStats(described, f.nans, nil)
	}
	if err != nil {
		return nil, err
	}
	return described, t.files.put(ctx, f.url, &f.out)
}
