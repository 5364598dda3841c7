package warehouse

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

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
		if known && now.Sub(info.Modified) > t.mode.OrphanFileMinAge() &&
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
	return t.deleteUnreferenced(ctx, old)
}

// deleteUnreferenced deletes those of the objects that no snapshot of the loaded table references. It changes keys.
func (t *Table) deleteUnreferenced(ctx context.Context, keys map[string]bool) error {
	err := t.eachFile(ctx, t.meta.Snapshots(), func(url string) error {
		key, err := t.files.key(url)
		delete(keys, path.Clean(key))
		return err
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	return t.files.Delete(ctx, slices.Collect(maps.Keys(keys))...)
}

// keyInside returns a file's key, and reports whether the file is in the table's folder. Another engine may have added
// files from elsewhere, which are not the writer's to delete.
func (t *Table) keyInside(url string) (key string, inside bool) {
	root, rootErr := t.files.key(t.Location() + "/")
	key, err := t.files.key(url)
	key = path.Clean(key)
	return key, rootErr == nil && err == nil && strings.HasPrefix(key, root)
}

// eachFile visits the manifest lists, manifests and live files of snapshots.
func (t *Table) eachFile(ctx context.Context, snapshots []table.Snapshot, visit func(url string) error) error {
	r := reader{ctx, t.files}
	manifests := map[string]iceberg.ManifestFile{}
	for _, s := range snapshots {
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

// WhyValuesStay says why replaced values do not leave the store with their snapshots (table/rules U6), and names the
// remedy. It returns "" if they do.
func (t *Table) WhyValuesStay(ctx context.Context) (string, error) {
	if t.warehouse.NoMaintenance {
		return "the writer has --no-maintenance; let the catalog or another engine expire snapshots and delete files", nil
	}
	if !t.gcEnabled() {
		return "the table has the property " + table.GCEnabledKey + "=false; remove it", nil
	}
	root, err := t.files.key(t.Location())
	if err != nil {
		return "", err
	}
	traits, err := t.files.inspect(ctx, root)
	if err != nil || !traits.KeepsDeleted {
		return "", err
	}
	return "the bucket has versioning or soft delete; switch that off, or let a lifecycle rule delete old versions", nil
}
