package warehouse

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"

	"strandline/table/rules"
)

// writeManifests writes the new snapshot's manifests, and returns all manifests of that snapshot. A manifest has one
// partition spec. The new one of the writer's spec lists the added files, and each new one absorbs the replaced
// manifests of its spec.
func (t *Table) writeManifests(
	ctx context.Context,
	snapshotID int64,
	c snapshotChange,
) ([]iceberg.ManifestFile, error) {
	manifests, err := t.currentManifests(ctx)
	if c.dropsDeleteFiles {
		manifests = slices.DeleteFunc(manifests, func(m iceberg.ManifestFile) bool {
			return m.ManifestContent() != iceberg.ManifestContentData
		})
	}
	if err != nil || len(c.added)+len(c.removed)+len(c.repaired) == 0 {
		return manifests, err
	}
	replaced := t.replacedManifests(manifests, c)
	var kept, written []iceberg.ManifestFile
	bySpec := map[int][]iceberg.ManifestFile{}
	for _, m := range manifests {
		id := int(m.PartitionSpecID())
		if replaced[m.FilePath()] {
			bySpec[id] = append(bySpec[id], m)
		} else {
			kept = append(kept, m)
		}
	}
	for _, spec := range t.meta.PartitionSpecs() {
		var added []iceberg.DataFile
		if spec.ID() == t.spec.ID() {
			added = c.added
		}
		if len(added)+len(bySpec[spec.ID()]) == 0 {
			continue
		}
		m, err := t.writeManifest(ctx, snapshotID, spec, added, bySpec[spec.ID()], c.removed)
		if err != nil {
			return nil, err
		}
		written = append(written, m)
		delete(bySpec, spec.ID())
	}
	if len(bySpec) > 0 {
		return nil, rules.Stopf("the table has files of a partition spec that it no longer lists; start a new table")
	}
	return append(written, kept...), nil
}

// replacedManifests chooses the manifests that are small, need repair or list a removed file. In a latest-value table it
// chooses all, because the entry of a file that another engine has removed still shows values (table/rules U6).
func (t *Table) replacedManifests(manifests []iceberg.ManifestFile, c snapshotChange) map[string]bool {
	replaced := map[string]bool{}
	var others []rules.File
	for _, m := range manifests {
		switch {
		case m.ManifestContent() != iceberg.ManifestContentData:
		case t.mode.KeepsLatest():
			replaced[m.FilePath()] = true
		case int(m.PartitionSpecID()) != t.spec.ID():
		case c.repaired[m.FilePath()],
			len(c.removed) > 0 &&
				slices.ContainsFunc(t.manifests[m.FilePath()], func(e fileEntry) bool { return c.removed[e.Path].ownSpec }):
			replaced[m.FilePath()] = true
		case !t.warehouse.NoMaintenance:
			others = append(others, rules.File{Path: m.FilePath(), Bytes: m.Length()})
		}
	}
	for _, m := range rules.ChooseManifestsToMerge(others) {
		replaced[m.Path] = true
	}
	return replaced
}

func (t *Table) writeManifest(
	ctx context.Context, snapshotID int64, spec iceberg.PartitionSpec,
	added []iceberg.DataFile, absorbed []iceberg.ManifestFile, removed map[string]fileEntry,
) (iceberg.ManifestFile, error) {
	var out buffer
	w, err := iceberg.NewManifestWriter(2, &out, spec, t.Schema(), snapshotID)
	if err != nil {
		return nil, err
	}
	for _, f := range added {
		if err := w.Add(iceberg.NewManifestEntry(iceberg.EntryStatusADDED, &snapshotID, nil, nil, f)); err != nil {
			return nil, err
		}
	}
	for _, m := range absorbed {
		if err := t.copyEntries(reader{ctx, t.files}, spec, m, w, removed); err != nil {
			return nil, fmt.Errorf("copy %s: %w", m.FilePath(), err)
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	url := t.Location() + "/metadata/" + t.uniqueFileName("-m0.avro")
	m, err := w.ToManifestFile(url, out.Size())
	if err != nil {
		return nil, err
	}
	return m, t.files.put(ctx, url, &out)
}

// copyEntries copies a manifest's entries to a new manifest, dropping column bounds that may be wrong. In a
// latest-value table, a removed file loses all bounds, because they are values of its rows (table/rules U6).
func (t *Table) copyEntries(
	r reader, spec iceberg.PartitionSpec, from iceberg.ManifestFile, to *iceberg.ManifestWriter,
	removed map[string]fileEntry,
) error {
	schema := t.Schema()
	for e, err := range from.Entries(r, true) {
		if err != nil {
			return err
		}
		f := e.DataFile()
		_, gone := removed[f.FilePath()]
		if gone && t.mode.KeepsLatest() {
			bare, err := describeWithoutStats(spec, f)
			if err != nil {
				return err
			}
			f = bare.Build()
		} else if ids := t.columnsWithSuspectBounds(schema, f); ids != nil {
			if f, err = t.withCorrectedStats(f, nil, ids); err != nil {
				return err
			}
		}
		write := to.Existing
		if gone {
			write = to.Delete
		}
		copied := iceberg.NewManifestEntry(e.Status(), new(e.SnapshotID()), new(e.SequenceNum()), e.FileSequenceNum(), f)
		if err := write(copied); err != nil {
			return err
		}
	}
	return nil
}
