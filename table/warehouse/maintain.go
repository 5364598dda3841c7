package warehouse

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"golang.org/x/sync/semaphore"

	"strandline/table/columns"
	"strandline/table/rules"
)

const (
	orphanSweepInterval = 6 * time.Hour
	// One commit merges roughly this many files or bytes at most, so that new records do not wait long.
	maintenanceStepFilesMax = 1000
	maintenanceStepBytesMax = 2 * rules.TargetFileBytes
)

// mergeSemaphore lets one table of the process merge at a time, because the new file is in memory.
var mergeSemaphore = semaphore.NewWeighted(1)

// Maintain does one maintenance step (table/rules T9) on the table as it was loaded. It reports whether nothing was
// left to do.
func (t *Table) Maintain(ctx context.Context) (nothingToDo bool, _ error) {
	if t.warehouse.NoMaintenance {
		return true, nil
	}
	entries, err := t.liveFiles(ctx)
	if err != nil {
		return false, err
	}
	now := time.Now()
	c := snapshotChange{
		operation:  table.OpDelete,
		removed:    map[string]fileEntry{},
		position:   t.position,
		properties: iceberg.Properties{},
	}
	days := map[rules.Day][]fileEntry{}
	for _, e := range entries {
		switch {
		case !e.byDay:
		case e.day.Expired(now, t.warehouse.Retention):
			c.removed[e.Path] = e
		default:
			days[e.day] = append(days[e.day], e)
		}
	}
	if len(c.removed) == 0 {
		c.operation = table.OpReplace
		chooseMerges(days, now, c.removed)
		if c.added, err = t.merge(ctx, c.removed); err != nil {
			return false, fmt.Errorf("merge small files: %w", err)
		}
	}
	if len(c.removed) > 0 {
		return false, t.commitSnapshot(ctx, c)
	}
	if now.Sub(t.swept) > orphanSweepInterval && t.gcEnabled() {
		if err := t.deleteOrphans(ctx, now); err != nil {
			return false, fmt.Errorf("delete unreferenced files: %w", err)
		}
		t.swept = now
	}
	return true, nil
}

// FilesBeyondRetention counts the files whose expired rows Maintain cannot drop, because another engine has partitioned
// them in its own way. It describes the table that the last call of Maintain saw.
func (t *Table) FilesBeyondRetention(now time.Time) (files int) {
	for _, entries := range t.manifests {
		for _, e := range entries {
			if !e.byDay && e.day.Expired(now, t.warehouse.Retention) {
				files++
			}
		}
	}
	return files
}

// gcEnabled reports whether the writer may expire snapshots and delete files.
func (t *Table) gcEnabled() bool {
	return !t.warehouse.NoMaintenance && t.meta.Properties().GetBool(table.GCEnabledKey, true)
}

func chooseMerges(days map[rules.Day][]fileEntry, now time.Time, chosen map[string]fileEntry) {
	var bytes int64
	for _, day := range slices.Backward(slices.Sorted(maps.Keys(days))) {
		var files []rules.File
		byPath := map[string]fileEntry{}
		for _, e := range days[day] {
			files, byPath[e.Path] = append(files, e.File), e
		}
		for _, f := range rules.ChooseDayFilesToMerge(files, day, now) {
			chosen[f.Path], bytes = byPath[f.Path], bytes+f.Bytes
		}
		if len(chosen) >= maintenanceStepFilesMax || bytes >= maintenanceStepBytesMax {
			return
		}
	}
}

// merge writes one file for each day of the inputs. The library's scan widens old columns, and
// applies the delete files of other engines.
func (t *Table) merge(ctx context.Context, inputs map[string]fileEntry) (outputs []iceberg.DataFile, _ error) {
	if len(inputs) == 0 {
		return nil, nil
	}
	if err := mergeSemaphore.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	// Release the semaphore even if this merge hangs and is abandoned, so that later merges can run.
	release := sync.OnceFunc(func() { mergeSemaphore.Release(1) })
	defer release()
	defer context.AfterFunc(ctx, release)()
	var days []rules.Day
	for _, e := range inputs {
		days = append(days, e.day)
	}
	column := iceberg.Reference(t.layout.BuiltinColumn(columns.Timestamp).Name)
	within := iceberg.NewAnd(
		iceberg.GreaterThanEqual(column, iceberg.Timestamp(slices.Min(days).Start().UnixMicro())),
		iceberg.LessThan(column, iceberg.Timestamp((slices.Max(days)+1).Start().UnixMicro())))
	readable := table.New(nil, t.meta, t.metaURL, t.files.reader, nil)
	planned, err := readable.Scan(table.WithRowFilter(within)).PlanFiles(ctx)
	if err != nil {
		return nil, err
	}
	tasks, found := map[rules.Day][]table.FileScanTask{}, map[string]bool{}
	for _, task := range planned {
		if e, wanted := inputs[task.File.FilePath()]; wanted && !found[e.Path] {
			// The task reads the whole file, even if the scan has split it.
			task.Residual = nil
			task.Start = 0
			task.Length = e.Bytes
			tasks[e.day], found[e.Path] = append(tasks[e.day], task), true
		}
	}
	if len(found) != len(inputs) {
		return nil, fmt.Errorf("the scan finds %d of %d files", len(found), len(inputs))
	}
	for day, tasks := range tasks {
		output, err := t.mergeDay(ctx, readable, day, tasks)
		if err != nil {
			return nil, err
		}
		outputs = append(outputs, output...)
	}
	return outputs, nil
}

// mergeDay merges one day's files. It returns no file if all rows were deleted.
func (t *Table) mergeDay(
	ctx context.Context, readable *table.Table, day rules.Day, tasks []table.FileScanTask,
) ([]iceberg.DataFile, error) {
	slices.SortStableFunc(tasks, func(a, b table.FileScanTask) int {
		return cmp.Compare(orZero(a.DataSequenceNumber), orZero(b.DataSequenceNumber))
	})
	schema := t.Schema()
	file := t.NewFile(day, schema)
	var want, rows int64
	deletes := false
	// Scan each file separately, so that the Iceberg library does not read ahead.
	for _, task := range tasks {
		want, deletes = want+task.File.Count(), deletes || len(task.DeleteFiles)+len(task.EqualityDeleteFiles) > 0
		_, batches, err := readable.Scan(table.WithMaxConcurrency(1),
			table.WithArrowBatchSize(rowsPerReadBatch(task.File))).ReadTasks(ctx, []table.FileScanTask{task})
		if err != nil {
			return nil, err
		}
		for batch, err := range batches {
			if err != nil {
				return nil, fmt.Errorf("read %s: %w", task.File.FilePath(), err)
			}
			withIDs, err := table.ToRequestedSchema(ctx, schema, schema, batch, table.SchemaOptions{IncludeFieldIDs: true})
			batch.Release()
			if err == nil {
				rows += withIDs.NumRows()
				err = file.Write(withIDs)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err // the scan may have ended early without an error
	}
	if !deletes && rows != want {
		return nil, fmt.Errorf("the files of %s have %d rows, but their manifests count %d", day, rows, want)
	}
	if rows == 0 {
		return nil, nil
	}
	output, err := t.Upload(ctx, file)
	return []iceberg.DataFile{output}, err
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

// deleteOrphans deletes old files that no snapshot references. With a REST catalog it deletes only this writer's files,
// because a renamed table may share the folder.
func (t *Table) deleteOrphans(ctx context.Context, now time.Time) error {
	root, err := t.files.key(t.Location() + "/")
	if err != nil {
		return err
	}
	old := map[string]bool{}
	for info, err := range t.files.List(ctx, root, "") {
		if err != nil {
			return err
		}
		name := path.Base(info.Key)
		known := (strings.HasPrefix(info.Key, root+"data/") && path.Ext(name) == ".parquet") ||
			(strings.HasPrefix(info.Key, root+"metadata/") &&
				(path.Ext(name) == ".avro" || strings.HasPrefix(name, "probe-")))
		if known && now.Sub(info.Modified) > rules.OrphanFileMinAge &&
			(t.warehouse.Catalog == nil || strings.HasPrefix(name, t.namePrefix())) {
			old[info.Key] = true
		}
	}
	if len(old) == 0 {
		return nil
	}
	// Reload the table, so that its snapshots are newer than the file listing.
	if err := t.Load(ctx); err != nil {
		return err
	}
	err = t.eachFile(ctx, func(url string) error {
		key, err := t.files.key(url)
		delete(old, path.Clean(key))
		return err
	})
	if err != nil || len(old) == 0 {
		return err
	}
	return t.files.Delete(ctx, slices.Collect(maps.Keys(old))...)
}

// eachFile visits the manifest lists, manifests and live files of all snapshots.
func (t *Table) eachFile(ctx context.Context, visit func(url string) error) error {
	r := reader{ctx, t.files}
	manifests := map[string]iceberg.ManifestFile{}
	for _, s := range t.meta.Snapshots() {
		listed, err := s.Manifests(r)
		if err = cmp.Or(err, visit(s.ManifestList)); err != nil {
			return err
		}
		for _, m := range listed {
			manifests[m.FilePath()] = m
		}
	}
	for url, m := range manifests {
		if err := visit(url); err != nil {
			return err
		}
		for e, err := range m.Entries(r, true) {
			if err == nil {
				err = visit(e.DataFile().FilePath())
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
