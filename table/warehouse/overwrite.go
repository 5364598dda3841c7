package warehouse

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/compute"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"strandline/table/rules"
)

// CommitCost describes a commit of records to a latest-value table.
type CommitCost struct {
	DurationMs     int64 `json:"duration_ms"`
	RewrittenBytes int64 `json:"rewritten_bytes"` // the size of the files that have replaced others
}

// LastCommitCost returns the cost of the last commit that changed rows. It is zero before the first.
func (t *Table) LastCommitCost() (cost CommitCost) {
	_ = json.Unmarshal([]byte(t.meta.Properties()[commitCostProperty]), &cost) // most tables lack the property
	return cost
}

// Overwrite is one commit to a latest-value table. It replaces each file that has a stale row. Call Advance until it
// reports the end, and then Commit. The table may be loaded between any two calls. If it has changed, only files that
// are new, or have new delete files, are read.
type Overwrite struct {
	// SawRow, if set, is called at least once with each row that is read and stays.
	SawRow func(rules.Row)

	table   *Table
	changes *rules.Changes
	added   []iceberg.DataFile
	began   time.Time

	inputs     []input
	plannedFor *int64 // the id of the snapshot that inputs was made for, which is 0 if the table had none
	outcomes   map[string]outcome
	uploaded   []string // the URLs of all files that were written for this commit
}

// input is a live file of the table, or a file with new records.
type input struct {
	table.FileScanTask
	isNew bool
	// id differs if the file has other delete files, and so other rows.
	id string
}

// outcome says what becomes of an input. A file with only stale rows is replaced by none.
type outcome struct {
	replaced bool
	by       []iceberg.DataFile
}

// NewOverwrite begins a commit of the files with new records. changes must not change any more. began is when the
// caller started its part of the commit.
func (t *Table) NewOverwrite(added []iceberg.DataFile, changes *rules.Changes, began time.Time) *Overwrite {
	o := &Overwrite{table: t, changes: changes, added: added, began: began, outcomes: map[string]outcome{}}
	o.remember(added)
	return o
}

func (o *Overwrite) remember(files []iceberg.DataFile) {
	for _, f := range files {
		o.uploaded = append(o.uploaded, f.FilePath())
	}
}

// plan lists the inputs for the loaded table.
func (o *Overwrite) plan(ctx context.Context) (err error) {
	current := orZero(o.table.meta.CurrentSnapshot()).SnapshotID
	if o.plannedFor != nil && *o.plannedFor == current {
		return nil
	}
	var live []table.FileScanTask
	if !o.changes.Empty() {
		if live, err = o.table.planWholeFiles(ctx, iceberg.AlwaysTrue{}); err != nil {
			return err
		}
	}
	o.inputs = nil
	for _, task := range live {
		var deletes []string
		for _, f := range slices.Concat(task.DeleteFiles, task.EqualityDeleteFiles) {
			deletes = append(deletes, f.FilePath())
		}
		slices.Sort(deletes)
		o.inputs = append(o.inputs, input{task, false, task.File.FilePath() + "\n" + strings.Join(deletes, "\n")})
	}
	for _, f := range o.added {
		o.inputs = append(o.inputs, input{table.FileScanTask{File: f, Length: f.FileSizeBytes()}, true, f.FilePath()})
	}
	o.plannedFor = &current
	return nil
}

// Advance reads the keys of some files, and rewrites at most one. It does nothing but report the end if every file is
// done. It may be repeated after an error.
func (o *Overwrite) Advance(ctx context.Context) (ready bool, _ error) {
	const filesMax = 32
	if err := o.plan(ctx); err != nil {
		return false, err
	}
	read := 0
	for _, in := range o.inputs {
		if _, done := o.outcomes[in.id]; done {
			continue
		}
		result, err := o.replaceIfStale(ctx, in)
		if err != nil {
			return false, err
		}
		o.outcomes[in.id] = result
		read++
		if result.replaced || read == filesMax {
			break
		}
	}
	return read == 0, nil
}

var errStaleRow = errors.New("the file has a stale row")

func (o *Overwrite) replaceIfStale(ctx context.Context, in input) (outcome, error) {
	names := o.table.keyColumnNames()
	stale := o.changes.Stale
	if in.isNew {
		stale = o.changes.Superseded
	}
	// A delete file hides a row from the scan of keys, but leaves its value in the store (table/rules U6).
	if !hasDeleteFiles(in.FileScanTask) {
		err := o.table.readFile(ctx, in.FileScanTask, names, func(batch arrow.RecordBatch) error {
			stay, err := o.rowsThatStay(batch, names, stale)
			if slices.Contains(stay, false) {
				return errStaleRow
			}
			return err
		})
		if !errors.Is(err, errStaleRow) {
			return outcome{}, err
		}
	}
	filter := func(ctx context.Context, batch arrow.RecordBatch) (arrow.RecordBatch, error) {
		stay, err := o.rowsThatStay(batch, names, stale)
		if err != nil {
			return nil, err
		}
		return filterBatch(ctx, batch, stay)
	}
	outputs, err := o.table.rewrite(ctx, 0, []table.FileScanTask{in.FileScanTask}, filter)
	o.remember(outputs)
	return outcome{true, outputs}, err
}

// rowsThatStay says for each row of a batch whether it stays. names are the present names of keyColumns.
func (o *Overwrite) rowsThatStay(batch arrow.RecordBatch, names []string, stale func(rules.Row) bool) ([]bool, error) {
	stay := make([]bool, batch.NumRows())
	err := visitKeys(batch, names, func(i int, row rules.Row) {
		stay[i] = !stale(row)
		if stay[i] && o.SawRow != nil {
			o.SawRow(row)
		}
	})
	if err != nil {
		return nil, err
	}
	return stay, nil
}

func filterBatch(ctx context.Context, batch arrow.RecordBatch, stay []bool) (arrow.RecordBatch, error) {
	builder := array.NewBooleanBuilder(memory.DefaultAllocator)
	defer builder.Release()
	builder.AppendValues(stay, nil)
	mask := builder.NewArray()
	defer mask.Release()
	return compute.FilterRecordBatch(ctx, batch, mask, compute.DefaultFilterOptions())
}

// Commit swaps the files, together with newPosition and any accepted gaps. Advance must have reported the end since the
// table was last loaded.
func (o *Overwrite) Commit(ctx context.Context, newPosition rules.Position, gaps rules.Gaps) error {
	t := o.table
	c := t.newAppend(nil, newPosition, gaps)
	cost := CommitCost{DurationMs: max(time.Since(o.began).Milliseconds(), 1)}
	for _, in := range o.inputs {
		result, done := o.outcomes[in.id]
		switch {
		case !done:
			return fmt.Errorf("the keys of %s were not read", in.File.FilePath())
		case result.replaced && !in.isNew:
			c.operation = table.OpOverwrite
			c.removed[in.File.FilePath()] = entryOf(in.File)
		case !result.replaced && in.isNew:
			c.added = append(c.added, in.File)
		}
		for _, f := range result.by {
			c.added = append(c.added, f)
			cost.RewrittenBytes += f.FileSizeBytes()
		}
	}
	// Every live file was an input, and none that has a delete file stays.
	c.dropsDeleteFiles = !o.changes.Empty()
	if len(o.inputs) > 0 {
		text, _ := json.Marshal(cost) // only numbers
		c.properties[commitCostProperty] = string(text)
	}
	return t.commitSnapshot(ctx, c)
}

// Superseded counts the rows of the new files that were left out, and those of them that have an error.
func (o *Overwrite) Superseded() (rows, bad int64) {
	for _, f := range o.added {
		if result := o.outcomes[f.FilePath()]; result.replaced {
			rows += f.Count()
			bad += o.table.badRows(f)
			for _, output := range result.by {
				rows -= output.Count()
				bad -= o.table.badRows(output)
			}
		}
	}
	return rows, bad
}

// DeleteLeftovers deletes the files that were written for this commit, but that no snapshot has (table/rules U6). The
// loaded table must show that no attempt of Commit can take effect any more.
func (o *Overwrite) DeleteLeftovers(ctx context.Context) error {
	t := o.table
	if !t.gcEnabled() || len(o.uploaded) == 0 {
		return nil
	}
	keys := map[string]bool{}
	for _, url := range o.uploaded {
		if key, inside := t.keyInside(url); inside {
			keys[key] = true
		}
	}
	return t.deleteUnreferenced(ctx, keys)
}
