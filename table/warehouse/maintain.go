package warehouse

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"strandline/table/columns"
	"strandline/table/rules"
)

const (
	orphanSweepInterval = 6 * time.Hour
	// One commit merges roughly this many files or bytes at most, so that new records do not wait long.
	maintenanceStepFilesMax = 1000
	maintenanceStepBytesMax = 2 * rules.TargetFileBytes
)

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
		case !e.ownSpec:
		case e.day.Expired(now, t.warehouse.Retention):
			c.removed[e.Path] = e
		default:
			days[e.day] = append(days[e.day], e)
		}
	}
	if len(c.removed) == 0 {
		c.operation = table.OpReplace
		t.chooseMerges(days, now, c.removed)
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
			if !e.ownSpec && e.day.Expired(now, t.warehouse.Retention) {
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

func (t *Table) chooseMerges(days map[rules.Day][]fileEntry, now time.Time, chosen map[string]fileEntry) {
	var bytes int64
	for _, day := range slices.Backward(slices.Sorted(maps.Keys(days))) {
		var files []rules.File
		byPath := map[string]fileEntry{}
		for _, e := range days[day] {
			files, byPath[e.Path] = append(files, e.File), e
		}
		if t.mode.KeepsLatest() {
			files = rules.ChooseLatestFilesToMerge(files)
		} else {
			files = rules.ChooseDayFilesToMerge(files, day, now)
		}
		for _, f := range files {
			chosen[f.Path], bytes = byPath[f.Path], bytes+f.Bytes
		}
		if len(chosen) >= maintenanceStepFilesMax || bytes >= maintenanceStepBytesMax {
			return
		}
	}
}

// merge writes one file for each day of the inputs.
func (t *Table) merge(ctx context.Context, inputs map[string]fileEntry) (outputs []iceberg.DataFile, _ error) {
	if len(inputs) == 0 {
		return nil, nil
	}
	planned, err := t.planWholeFiles(ctx, t.withinDaysOf(inputs))
	if err != nil {
		return nil, err
	}
	planned = slices.DeleteFunc(planned, func(task table.FileScanTask) bool {
		_, wanted := inputs[task.File.FilePath()]
		return !wanted
	})
	if len(planned) != len(inputs) {
		return nil, fmt.Errorf("the scan finds %d of %d files", len(planned), len(inputs))
	}
	slices.SortStableFunc(planned, func(a, b table.FileScanTask) int {
		return cmp.Compare(orZero(a.DataSequenceNumber), orZero(b.DataSequenceNumber))
	})
	days := map[rules.Day][]table.FileScanTask{}
	for _, task := range planned {
		day := inputs[task.File.FilePath()].day
		days[day] = append(days[day], task)
	}
	for day, tasks := range days {
		output, err := t.rewrite(ctx, day, tasks, nil)
		if err != nil {
			return nil, err
		}
		outputs = append(outputs, output...)
	}
	return outputs, nil
}

// withinDaysOf returns a filter with which a scan skips the manifests of other days.
func (t *Table) withinDaysOf(files map[string]fileEntry) iceberg.BooleanExpression {
	if t.mode.KeepsLatest() {
		return iceberg.AlwaysTrue{}
	}
	var days []rules.Day
	for _, e := range files {
		days = append(days, e.day)
	}
	column := iceberg.Reference(t.layout.BuiltinColumn(columns.Timestamp).Name)
	return iceberg.NewAnd(
		iceberg.GreaterThanEqual(column, iceberg.Timestamp(slices.Min(days).Start().UnixMicro())),
		iceberg.LessThan(column, iceberg.Timestamp((slices.Max(days)+1).Start().UnixMicro())))
}
