package warehouse

import (
	"context"
	"fmt"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"golang.org/x/sync/semaphore"

	"strandline/table/rules"
)

// rewriteSemaphore lets one table of the process rewrite files at a time, because the new file is in memory.
var rewriteSemaphore = semaphore.NewWeighted(1)

// readable returns the loaded table for the library's scans. They widen old columns, and apply the delete files of
// other engines.
func (t *Table) readable() *table.Table {
	return table.New(nil, t.meta, t.metaURL, t.files.reader, nil)
}

// planWholeFiles returns one task for each live file that may have a row which matches the filter. A task reads all
// rows of its file, even if the library's scan would split it.
func (t *Table) planWholeFiles(
	ctx context.Context, filter iceberg.BooleanExpression,
) (tasks []table.FileScanTask, _ error) {
	planned, err := t.readable().Scan(table.WithRowFilter(filter)).PlanFiles(ctx)
	found := map[string]bool{}
	for _, task := range planned {
		if !found[task.File.FilePath()] {
			found[task.File.FilePath()] = true
			task.Residual = nil
			task.Start = 0
			task.Length = task.File.FileSizeBytes()
			tasks = append(tasks, task)
		}
	}
	return tasks, err
}

func hasDeleteFiles(task table.FileScanTask) bool {
	return len(task.DeleteFiles)+len(task.EqualityDeleteFiles) > 0
}

// readFile visits the batches of one file, which visit must not keep. Without names, they have all columns. It fails
// unless it has visited every row. Files are read one by one, so that the library does not read ahead.
func (t *Table) readFile(
	ctx context.Context, task table.FileScanTask, names []string, visit func(arrow.RecordBatch) error,
) error {
	options := []table.ScanOption{table.WithMaxConcurrency(1), table.WithArrowBatchSize(rowsPerReadBatch(task.File))}
	if names != nil {
		options = append(options, table.WithSelectedFields(names...))
	}
	_, batches, err := t.readable().Scan(options...).ReadTasks(ctx, []table.FileScanTask{task})
	if err != nil {
		return err
	}
	var rows int64
	for batch, err := range batches {
		if err != nil {
			return fmt.Errorf("read %s: %w", task.File.FilePath(), err)
		}
		rows += batch.NumRows()
		err = visit(batch)
		batch.Release()
		if err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err // the scan may have ended early without an error
	}
	if want := task.File.Count(); rows != want && !hasDeleteFiles(task) {
		return fmt.Errorf("%s has %d rows, but its manifest counts %d", task.File.FilePath(), rows, want)
	}
	return nil
}

// rowsPerReadBatch returns how many rows of f to read at once to bound memory use. A row may take megabytes however
// well it compresses, but a row group holds at most about rowGroupBytesMax.
func rowsPerReadBatch(f iceberg.DataFile) int {
	const most, batchesInGroup = 1024, 16
	if groups := int64(len(f.SplitOffsets())); groups > 1 {
		return int(min(max(f.Count()/groups/batchesInGroup, 1), most))
	}
	return most
}

// rowFilter returns a new batch with those rows of a batch that stay.
type rowFilter func(context.Context, arrow.RecordBatch) (arrow.RecordBatch, error)

// rewrite copies the rows of files into a new file of a day, and returns none if no row is left. filter may be nil. It
// begins a further file only at twice the target size, so that a large file of another engine fits into memory. After
// an error it still returns the files that it has uploaded.
func (t *Table) rewrite(
	ctx context.Context, day rules.Day, tasks []table.FileScanTask, filter rowFilter,
) (outputs []iceberg.DataFile, _ error) {
	if err := rewriteSemaphore.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	// Release the semaphore even if this call hangs and is abandoned, so that later ones can run.
	release := sync.OnceFunc(func() { rewriteSemaphore.Release(1) })
	defer release()
	defer context.AfterFunc(ctx, release)()
	schema := t.Schema()
	file := t.NewFile(day, schema)
	upload := func() error {
		output, err := t.Upload(ctx, file)
		if err == nil {
			outputs = append(outputs, output)
			file = t.NewFile(day, schema)
		}
		return err
	}
	write := func(batch arrow.RecordBatch) (err error) {
		if filter != nil {
			if batch, err = filter(ctx, batch); err != nil {
				return err
			}
			defer batch.Release()
		}
		if batch.NumRows() == 0 {
			return nil
		}
		withIDs, err := table.ToRequestedSchema(ctx, schema, schema, batch, table.SchemaOptions{IncludeFieldIDs: true})
		if err != nil {
			return err
		}
		if err := file.Write(withIDs); err != nil || file.out.Size() < 2*t.mode.TargetFileBytes() {
			return err
		}
		return upload()
	}
	for _, task := range tasks {
		if err := t.readFile(ctx, task, nil, write); err != nil {
			return outputs, err
		}
	}
	if file.writer == nil {
		return outputs, nil
	}
	err := upload()
	return outputs, err
}
