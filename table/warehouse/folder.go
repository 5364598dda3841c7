package warehouse

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"strandline/table/rules"
	"strandline/tiering/objstore"
)

// folderCatalog is an Iceberg catalog for one table, kept entirely in the object store (table/rules T5). It uses the
// file layout of Iceberg's Hadoop tables.
type folderCatalog struct {
	files fileStore
	root  string // the key of the table's folder
	// writes lets load repair the version hint file, and prunes lets it delete old metadata versions.
	writes, prunes bool
	probed         bool

	older  []metadataVersion
	newest metadataVersion
	meta   table.Metadata // the content of the newest version
}

type metadataVersion struct {
	objstore.Info
	number int64
}

var metadataFileNameRegexp = regexp.MustCompile(`/v(\d{1,18})(\.gz)?\.metadata\.json$`)

func (f *folderCatalog) versions(ctx context.Context) (all []metadataVersion, _ error) {
	for info, err := range f.files.List(ctx, f.root+"/metadata/v", "") {
		if err != nil {
			return nil, err
		}
		if match := metadataFileNameRegexp.FindStringSubmatch(info.Key); match != nil {
			number, _ := strconv.ParseInt(match[1], 10, 64)
			all = append(all, metadataVersion{info, number})
		}
	}
	if len(all) == 0 {
		return nil, ErrNoTable
	}
	slices.SortFunc(all, func(a, b metadataVersion) int { return cmp.Compare(a.number, b.number) })
	return all, nil
}

// listVersionsAndRepairHintFile lists the metadata versions, and rewrites version-hint.text until it names the newest.
// A paused writer may have written a stale hint, and a killed writer may have written none.
func (f *folderCatalog) listVersionsAndRepairHintFile(ctx context.Context) ([]metadataVersion, error) {
	key := f.root + "/metadata/version-hint.text"
	for wrote := ""; ; {
		all, err := f.versions(ctx)
		if err != nil || !f.writes {
			return all, err
		}
		want := strconv.FormatInt(all[len(all)-1].number, 10)
		if want == wrote {
			return all, nil
		}
		hint, err := objstore.ReadAll(ctx, f.files, key, 1024)
		if strings.TrimSpace(string(hint)) == want {
			return all, nil
		}
		if f.files.Location().Scheme == objstore.SchemeFile {
			// Hadoop keeps a checksum beside each local file. A stale one only makes Spark warn, so a failure is ignored.
			_ = f.files.Delete(ctx, f.root+"/metadata/.version-hint.text.crc")
		}
		if err == nil || errors.Is(err, objstore.ErrNotFound) || errors.Is(err, objstore.ErrTooLarge) {
			_, err = f.files.Put(ctx, key, objstore.NewBytesBody([]byte(want)),
				objstore.PutOptions{ContentType: "text/plain"})
		}
		wrote = want
		if err != nil {
			return nil, err
		}
	}
}

func (f *folderCatalog) load(ctx context.Context) (table.Metadata, string, error) {
	if err := f.probeConditionalWrites(ctx); err != nil {
		return nil, "", err
	}
	all, err := f.listVersionsAndRepairHintFile(ctx)
	if err != nil {
		return nil, "", err
	}
	newest := all[len(all)-1]
	url := f.files.url(newest.Key)
	if known := f.newest; known.Key != newest.Key || known.Bytes != newest.Bytes ||
		(!known.Modified.IsZero() && !known.Modified.Equal(newest.Modified)) {
		loaded, err := table.NewFromLocation(ctx, nil, url, f.files.reader, nil)
		if err != nil {
			return nil, "", fmt.Errorf("read %s: %w", url, err)
		}
		f.meta = loaded.Metadata()
	}
	f.older, f.newest = all[:len(all)-1], newest
	if key, _ := f.files.key(f.meta.Location()); strings.TrimSuffix(key, "/") != f.root {
		return nil, "", rules.Stopf(
			"the table at %s was written at %s, and names its files by that URL; move it back and spell --warehouse as it was then",
			f.files.url(f.root),
			f.meta.Location(),
		)
	}
	// Prune old versions in batches, so that most commits need no delete request.
	if f.prunes && len(all) > rules.MetadataVersionsKept+rules.MetadataVersionsKept/5 {
		var old []string
		for _, v := range all[:len(all)-rules.MetadataVersionsKept] {
			old = append(old, v.Key)
		}
		_ = f.files.Delete(ctx, old...) // the next load tries again
	}
	return f.meta, url, nil
}

func (f *folderCatalog) earlierMetadataURLs(table.Metadata) (urls []string) {
	for _, v := range f.older {
		urls = append(urls, f.files.url(v.Key))
	}
	return urls
}

// probeConditionalWrites lets the driver find out whether an S3-compatible store honours conditional writes. All other
// stores do.
func (f *folderCatalog) probeConditionalWrites(ctx context.Context) error {
	guard, guarded := f.files.Store.(*objstore.Guard)
	if !guarded || !f.writes || guard.Location().Scheme != objstore.SchemeS3 {
		return nil
	}
	if !f.probed {
		if _, err := f.files.inspect(ctx, f.root); err != nil {
			return err
		}
		f.probed = true
	}
	if guard.Traits().Unconditional {
		return rules.Stopf(
			"the store %s lacks conditional writes (If-None-Match), so two writers could overwrite each other's commits; use a store that has them, or a REST catalog with --catalog",
			guard.Location(),
		)
	}
	return nil
}

func (f *folderCatalog) create(
	ctx context.Context, schema *iceberg.Schema, spec *iceberg.PartitionSpec, properties iceberg.Properties,
) error {
	meta, err := table.NewMetadata(schema, spec, table.UnsortedSortOrder, f.files.url(f.root), properties)
	if err != nil {
		return err
	}
	return f.put(ctx, 1, meta)
}

// commit writes the next metadata version if it does not exist. That proves the table unchanged since it was loaded, so
// requirements are ignored. The write can also succeed for an already pruned version; the next load ignores that
// version.
func (f *folderCatalog) commit(ctx context.Context, _ []table.Requirement, updates []table.Update) error {
	meta, err := table.UpdateTableMetadata(f.meta, updates, f.files.url(f.newest.Key))
	if err != nil {
		return err
	}
	return f.put(ctx, f.newest.number+1, meta)
}

func (f *folderCatalog) put(ctx context.Context, version int64, meta table.Metadata) error {
	text, err := json.Marshal(meta)
	if err != nil {
		return err
	}
	key := fmt.Sprintf("%s/metadata/v%d.metadata.json", f.root, version)
	_, err = f.files.Put(ctx, key, objstore.NewBytesBody(text), objstore.PutOptions{
		IfAbsent:    true,
		ContentType: "application/json",
	})
	if errors.Is(err, objstore.ErrExists) {
		return ErrConflict
	}
	if err == nil {
		f.newest, f.meta = metadataVersion{objstore.Info{Key: key, Bytes: int64(len(text))}, version}, meta
	}
	return err
}
