package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/configfile"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/metadata/config"
	"strandline/table/warehouse"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
)

// warehouseFlags holds the flags that say where tables are.
type warehouseFlags struct {
	url, catalog    string
	namespace, name string
	configs, sets   []string
	// store is set by open. Its URL is the tier's, if the settings are a server's.
	store config.Store
}

func (wf *warehouseFlags) addTo(cmd *cobra.Command) {
	f := cmd.PersistentFlags()
	f.StringVar(
		&wf.url,
		"warehouse",
		"",
		"`URL` of the tables: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azblob://ACCOUNT/CONTAINER/PREFIX, file:///DIR or a directory; never inside the tier",
	)
	f.StringVar(&wf.catalog, "catalog", "",
		"properties `FILE` of a REST catalog, with uri, and token or credential; Glue needs --warehouse too")
	f.StringArrayVar(&wf.configs, "config", nil,
		"`FILE` with the server's remote.store.* keys for reaching the bucket; repeatable")
	f.StringArrayVar(&wf.sets, "set", nil,
		"a remote.store.* `key=value`, such as remote.store.endpoint=http://localhost:9000; repeatable")
	f.StringVar(&wf.namespace, "namespace", warehouse.DefaultNamespace,
		"`NAME` of the tables' namespace in the catalog, and of their folder in the warehouse")
	f.StringVar(&wf.name, "table", "", "`NAME` of the table, with exactly one topic (default: the topic's name)")
}

// checkNames checks --namespace and --table. Both become names of folders.
func (wf *warehouseFlags) checkNames(cmd *cobra.Command, topics []string) error {
	for flag, name := range map[string]string{"namespace": wf.namespace, "table": wf.name} {
		if cmd.Flags().Changed(flag) &&
			(!topicNameRegexp.MatchString(name) || slices.Contains(strings.Split(name, "."), "")) {
			return usage.Errorf("--%s %q: want at most %d letters, digits, _ and -, with single dots between them", flag,
				name, objstore.MaxKeyComponentBytes)
		}
	}
	if wf.name != "" && len(topics) != 1 {
		return usage.Errorf("--table needs exactly one topic; run the command once for each")
	}
	return nil
}

// catalogStoreKeys are Iceberg's names for settings of the store.
var catalogStoreKeys = map[string]string{
	"s3.endpoint":          "remote.store.endpoint",
	"s3.region":            "remote.store.region",
	"s3.path-style-access": "remote.store.path.style",
	"s3.access-key-id":     "remote.store.access.key.id",
	"s3.secret-access-key": "remote.store.secret.access.key",
}

// catalogKeys are the other keys that the catalog's client reads, beside those that begin with "header.".
var catalogKeys = strings.Fields(`uri type warehouse prefix token credential oauth2-server-uri scope audience resource
	rest.authorization-url rest.sigv4-enabled rest.signing-region rest.signing-name rest.tls.skip-verify`)

// open builds the warehouse from the flags. The caller must close its Store, if that is not nil.
func (wf *warehouseFlags) open(ctx context.Context, c *client.Flags, readOnly bool) (*warehouse.Warehouse, error) {
	if wf.url == "" && wf.catalog == "" {
		return nil, usage.Errorf("give --warehouse, as in --warehouse s3://lake/tables or --warehouse ./tables")
	}
	w := &warehouse.Warehouse{Timeout: c.Timeout, ReadOnly: readOnly, Namespace: wf.namespace, Name: wf.name}
	var sets []string
	if wf.catalog != "" {
		var err error
		if w.Catalog, err = readCatalog(wf.catalog); err != nil {
			return nil, usage.Errorf("--catalog %s: %w", output.ShellQuote(wf.catalog), err)
		}
		sets = storeSettings(c, w.Catalog)
	}
	for _, set := range wf.sets {
		if key, _, _ := strings.Cut(set, "="); !strings.HasPrefix(strings.ToLower(strings.TrimSpace(key)),
			"remote.store.") {
			return nil, usage.Errorf("--set %s: only the remote.store.* keys apply to tables", output.SafeName(key))
		}
	}
	store, warnings, err := configfile.ParseStore(configfile.Sources{
		Files:   wf.configs,
		Environ: os.Environ(),
		Sets:    slices.Concat(sets, wf.sets),
	})
	if err != nil {
		return nil, usage.Errorf("%w", err)
	}
	for _, warning := range warnings {
		c.Notef("warning: %s", warning.Text)
	}
	wf.store = store
	w.OpenStore = func(ctx context.Context, url string) (objstore.Store, error) {
		return wf.openStore(ctx, url, c.Timeout, readOnly)
	}
	if wf.url == "" {
		return w, nil
	}
	if !strings.Contains(wf.url, ":") {
		dir, err := filepath.Abs(wf.url)
		if err != nil {
			return nil, err
		}
		wf.url = "file://" + warehouse.EscapeDirectory(dir)
	}
	where, err := objstore.ParseURL(wf.url)
	if err != nil || where.Scheme == objstore.SchemeMem {
		return nil, usage.Errorf("--warehouse: %w", cmp.Or(err,
			errors.New("mem: ends with its process; name a directory or a bucket")))
	}
	if where.Scheme == objstore.SchemeFile && strings.ContainsAny(where.Bucket, "#?") {
		return nil, usage.Errorf(
			"--warehouse: engines cannot read a table in a directory with # or ? in its path; name another, or a link to it")
	}
	if info, err := os.Stat(where.Bucket); where.Scheme == objstore.SchemeFile &&
		((err != nil && readOnly) || (err == nil && !info.IsDir())) {
		return nil, fmt.Errorf("--warehouse: there is no directory %s", output.ShellQuote(where.Bucket))
	}
	if !readOnly {
		if tier := wf.enclosingTier(ctx, where); tier != "" {
			return nil, usage.Errorf(
				"--warehouse %s is inside the tier at %s, which belongs to the brokers; name a place beside it", where, tier)
		}
	}
	w.Store, err = wf.openStore(ctx, wf.url, c.Timeout, readOnly)
	return w, err
}

func (wf *warehouseFlags) openStore(
	ctx context.Context, url string, timeout time.Duration, readOnly bool,
) (objstore.Store, error) {
	driver, guard := drivers.ConfigOf(wf.store, nil, nil), objstore.DefaultGuardConfig()
	// Few attempts suffice: the copier retries each step itself, and logs that it waits.
	driver.URL = url
	driver.RequestTimeout = min(driver.RequestTimeout, timeout)
	guard.Attempts = 2
	driver.ReadOnly = readOnly
	store, err := drivers.OpenGuarded(ctx, driver, guard)
	if err != nil {
		return nil, err
	}
	return store, nil
}

// enclosingTier returns the tiered storage location that contains where, or "". It checks the settings, and looks for
// the owner marker object that tiered storage writes. It skips prefixes that it cannot list.
func (wf *warehouseFlags) enclosingTier(ctx context.Context, where objstore.Location) string {
	const timeout = 3 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tier, _ := objstore.ParseURL(wf.store.URL)
	owned := func(l objstore.Location) bool {
		names, _ := fs.Glob(os.DirFS(filepath.Join(l.Bucket, location.OwnerPrefix(l))), "0000*")
		return len(names) > 0
	}
	if target, err := filepath.EvalSymlinks(where.Bucket); err == nil && where.Scheme == objstore.SchemeFile &&
		where != tier {
		where.Bucket = target
	}
	if where.IsBucket() {
		store, err := wf.openStore(ctx, wf.url, timeout, true)
		if err != nil {
			return ""
		}
		defer store.Close()
		owned = func(l objstore.Location) bool {
			for _, err := range store.List(ctx, location.OwnerPrefix(l)+"0000", "") {
				return err == nil
			}
			return false
		}
	}
	for where != tier && !owned(where) {
		switch {
		case where.Scheme == objstore.SchemeFile && where.Bucket != "/":
			where.Bucket = path.Dir(where.Bucket)
		case where.Prefix != "":
			where.Prefix = where.Prefix[:max(0, strings.LastIndexByte(where.Prefix, '/'))]
		default:
			return ""
		}
	}
	return where.String()
}

// storeSettings returns the store settings among a catalog's properties, and warns of unknown keys.
func storeSettings(c *client.Flags, catalog map[string]string) (sets []string) {
	for _, key := range slices.Sorted(maps.Keys(catalog)) {
		switch ours := catalogStoreKeys[key]; {
		case ours != "" && catalog[key] != "":
			sets = append(sets, ours+"="+catalog[key])
		case ours == "" && !slices.Contains(catalogKeys, key) && !strings.HasPrefix(key, "header."):
			c.Notef("warning: the --catalog file has the unknown key %s", output.SafeName(key))
		}
	}
	return sets
}

func readCatalog(name string) (map[string]string, error) {
	if strings.Contains(name, "://") {
		return nil, errors.New("want a properties file, not a URL; write the URL into a file as a line uri=URL")
	}
	properties, _, err := configfile.ReadClientProperties(name)
	if err == nil {
		err = configfile.ExpandPlaceholders(properties, os.Environ())
	}
	if err != nil {
		return nil, err
	}
	if u, err := url.Parse(properties["uri"]); err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" {
		return nil, errors.New("want a line uri=https://HOST/PATH")
	}
	if kind := properties["type"]; kind != "" && !strings.EqualFold(kind, "rest") {
		return nil, fmt.Errorf("type=%s: only REST catalogs are supported", output.SafeName(kind))
	}
	return properties, nil
}
