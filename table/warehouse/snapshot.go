package warehouse

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
	"uuid"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"strandline/table/columns"
	"strandline/table/rules"
)

// fileEntry is what maintenance remembers of a data file.
type fileEntry struct {
	rules.File
	rows, bad int64
	schemaID  int32     // the lowest schema id among the file's rows, or 0
	day       rules.Day // unless ownSpec is set, the day of the oldest row, or unknownDay; else 0 in a latest-value table
	ownSpec   bool      // false if another engine has partitioned the file in its own way
	doubtful  bool      // an earlier release may have written wrong column bounds for the file
	// oldestMs and newestMs are the bounds of the rows' timestamps, or 0 if the file has none.
	oldestMs, newestMs int64
}

func entryOf(f iceberg.DataFile) fileEntry {
	return fileEntry{File: rules.File{Path: f.FilePath(), Bytes: f.FileSizeBytes()}, rows: f.Count()}
}

// badRows counts a file's rows with an error.
func (t *Table) badRows(f iceberg.DataFile) int64 {
	if nulls, counted := f.NullValueCounts()[t.layout.BuiltinColumn(columns.Error).ID]; counted {
		return f.Count() - nulls
	}
	return 0
}

// unknownDay is earlier than every day, because a file without statistics may have rows of any age.
const unknownDay = rules.Day(math.MinInt32)

// currentManifests returns the current snapshot's manifests that have a live file.
func (t *Table) currentManifests(ctx context.Context) ([]iceberg.ManifestFile, error) {
	current := t.meta.CurrentSnapshot()
	if current == nil {
		return nil, nil
	}
	manifests, err := current.Manifests(reader{ctx, t.files})
	return slices.DeleteFunc(manifests, func(m iceberg.ManifestFile) bool {
		return !m.HasAddedFiles() && !m.HasExistingFiles()
	}), err
}

// liveFiles returns the live data files. It reads each manifest only once.
func (t *Table) liveFiles(ctx context.Context) (all []fileEntry, _ error) {
	manifests, err := t.currentManifests(ctx)
	if err != nil {
		return nil, err
	}
	known := map[string][]fileEntry{}
	for _, m := range manifests {
		entries, read := t.manifests[m.FilePath()]
		if !read && m.ManifestContent() == iceberg.ManifestContentData {
			if entries, err = t.readManifest(ctx, m); err != nil {
				return nil, err
			}
		}
		known[m.FilePath()], all = entries, append(all, entries...)
	}
	t.manifests = known
	return all, nil
}

func (t *Table) readManifest(ctx context.Context, m iceberg.ManifestFile) (entries []fileEntry, _ error) {
	schema := t.Schema()
	for listed, err := range m.Entries(reader{ctx, t.files}, true) {
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", m.FilePath(), err)
		}
		f := listed.DataFile()
		e := entryOf(f)
		e.bad = t.badRows(f)
		e.oldestMs, _ = t.timestampBound(f.LowerBoundValues())
		e.newestMs, _ = t.timestampBound(f.UpperBoundValues())
		if low := f.LowerBoundValues()[t.layout.BuiltinColumn(columns.SchemaID).ID]; len(low) == 4 {
			e.schemaID = int32(binary.LittleEndian.Uint32(low))
		}
		if int(m.PartitionSpecID()) == t.spec.ID() {
			e.day, e.ownSpec = t.partitionOf(f)
		}
		if !e.ownSpec {
			e.day = t.oldestDay(f)
		}
		e.doubtful = e.ownSpec && t.columnsWithSuspectBounds(schema, f) != nil
		entries = append(entries, e)
	}
	return entries, nil
}

// partitionOf returns the day of a file that has the writer's partition spec. It returns false if the day is null.
func (t *Table) partitionOf(f iceberg.DataFile) (rules.Day, bool) {
	if t.mode.KeepsLatest() {
		return 0, true
	}
	switch day := f.Partition()[t.spec.Field(0).FieldID].(type) {
	case iceberg.Date:
		return rules.Day(day), true
	case int32:
		return rules.Day(day), true
	}
	return 0, false
}

// oldestDay returns the day of a file's oldest row, or unknownDay.
func (t *Table) oldestDay(f iceberg.DataFile) rules.Day {
	if ms, known := t.timestampBound(f.LowerBoundValues()); known {
		return rules.DayOf(ms)
	}
	return unknownDay
}

func (t *Table) timestampBound(bounds map[int][]byte) (ms int64, known bool) {
	micros := bounds[t.layout.BuiltinColumn(columns.Timestamp).ID]
	if len(micros) != 8 {
		return 0, false
	}
	return time.UnixMicro(int64(binary.LittleEndian.Uint64(micros))).UnixMilli(), true
}

// snapshotChange is the difference between a snapshot and its parent.
type snapshotChange struct {
	operation  table.Operation
	added      []iceberg.DataFile
	removed    map[string]fileEntry // the files to remove, by path; unless the table keeps latest values, from liveFiles
	repaired   map[string]bool      // the manifests to rewrite because their column bounds may be wrong
	position   rules.Position
	properties iceberg.Properties // the table properties to set
	// dropsDeleteFiles removes all delete files, which must apply to no file that stays.
	dropsDeleteFiles bool
}

// uniqueFileName returns a file name that no other commit has. It begins with the table's id.
func (t *Table) uniqueFileName(suffix string) string {
	return t.namePrefix() + uuid.NewV4().String() + suffix
}

func (t *Table) namePrefix() string { return t.meta.TableUUID().String()[:8] + "-" }

// commitSnapshot writes manifests and a manifest list, and commits them. A failure deletes
// nothing, because the commit may have taken effect.
func (t *Table) commitSnapshot(ctx context.Context, c snapshotChange) error {
	var updates []table.Update
	key := positionKeyOf(t.meta.Properties()[modeProperty])
	if c.position.Source.Events == rules.Flattened && key != flattenedPositionKey {
		updates = append(updates, table.NewRemovePropertiesUpdate([]string{key}))
		c.properties[modeProperty] = flattenedMode
		key = flattenedPositionKey
	}
	if t.mode.KeepsLatest() && t.Edited() {
		c.properties[editedProperty] = "true"
	}
	snapshot := &table.Snapshot{
		SnapshotID:     1 + rand.Int64N(math.MaxInt64),
		SequenceNumber: t.meta.LastSequenceNumber() + 1,
		SchemaID:       new(t.Schema().ID),
		TimestampMs:    max(time.Now().UnixMilli(), t.meta.LastUpdatedMillis()),
		ManifestList:   t.Location() + "/metadata/" + t.uniqueFileName("-list.avro"),
		Summary:        c.summary(key, t.meta.CurrentSnapshot()),
	}
	var ref table.SnapshotRef
	if parent := t.meta.CurrentSnapshot(); parent != nil {
		snapshot.ParentSnapshotID, ref = &parent.SnapshotID, t.meta.Ref()
	}
	manifests, err := t.writeManifests(ctx, snapshot.SnapshotID, c)
	if err != nil {
		return err
	}
	var list buffer
	err = iceberg.WriteManifestList(2, &list, snapshot.SnapshotID, snapshot.ParentSnapshotID,
		&snapshot.SequenceNumber, 0, manifests)
	if err != nil {
		return err
	}
	if err := t.files.put(ctx, snapshot.ManifestList, &list); err != nil {
		return err
	}
	// Strings and numbers always encode.
	text, _ := json.Marshal(positionProperty{c.position, snapshot.SnapshotID, summaryOf(snapshot)["total-records"]})
	c.properties[key] = string(text)
	return t.commit(ctx, append(updates,
		table.NewAddSnapshotUpdate(snapshot),
		table.NewSetSnapshotRefUpdate(table.MainBranch, snapshot.SnapshotID, table.BranchRef, orZero(ref.MaxRefAgeMs),
			orZero(ref.MaxSnapshotAgeMs), orZero(ref.MinSnapshotsToKeep)),
		table.NewSetPropertiesUpdate(c.properties),
	))
}

func orZero[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// summary returns the snapshot summary with Iceberg's standard counts. It omits any total that the parent snapshot
// lacks.
func (c snapshotChange) summary(positionKey string, parent *table.Snapshot) *table.Summary {
	var added, removed [3]int64 // files, rows, bytes
	for _, f := range c.added {
		added = [3]int64{added[0] + 1, added[1] + f.Count(), added[2] + f.FileSizeBytes()}
	}
	for _, e := range c.removed {
		removed = [3]int64{removed[0] + 1, removed[1] + e.rows, removed[2] + e.Bytes}
	}
	properties := iceberg.Properties{positionKey: c.position.String()}
	total := func(key string, difference int64) {
		if parent == nil {
			properties[key] = strconv.FormatInt(difference, 10)
		} else if before, err := strconv.ParseInt(orZero(parent.Summary).Properties[key], 10, 64); err == nil {
			properties[key] = strconv.FormatInt(before+difference, 10)
		}
	}
	for i, keys := range [][3]string{
		{"added-data-files", "deleted-data-files", "total-data-files"},
		{"added-records", "deleted-records", "total-records"},
		{"added-files-size", "removed-files-size", "total-files-size"},
	} {
		for j, n := range []int64{added[i], removed[i]} {
			if n > 0 {
				properties[keys[j]] = strconv.FormatInt(n, 10)
			}
		}
		total(keys[2], added[i]-removed[i])
	}
	for _, key := range []string{"total-delete-files", "total-position-deletes", "total-equality-deletes"} {
		total(key, 0)
		if c.dropsDeleteFiles {
			properties[key] = "0"
		}
	}
	return &table.Summary{Operation: c.operation, Properties: properties}
}
