package main

import (
	"context"
	"errors"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"strandline/admin/configfile"
	"strandline/metadata/config"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
	"strandline/tiering/objstore/httpstore"
)

// partBytes replaces the configured part size. The checks upload objects larger than a part.
const partBytes = httpstore.MinPartBytes

// storeEnvironment removes the variables of Strandline and Kafka, except the keys of the store's connection.
// The others may name the directories, the store or the address of a real cluster.
func storeEnvironment(environ []string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		if key, ok := strings.CutPrefix(name, "STRANDLINE_REMOTE_STORE_"); ok {
			return key == "URL"
		}
		return strings.HasPrefix(name, "STRANDLINE_") || strings.HasPrefix(name, "KAFKA_")
	})
}

// A place is a prefix of a bucket, or a directory, with the settings that reach it.
type place struct {
	location objstore.Location
	settings drivers.Config
}

// placeOf takes the settings from environ. It sends no request.
func placeOf(url string, environ []string) (place, error) {
	location, err := objstore.ParseURL(url)
	switch {
	case err != nil:
		return place{}, err
	case location.Scheme == objstore.SchemeMem:
		return place{}, errors.New("mem: ends with its process; name a bucket or a directory")
	case location.Scheme == objstore.SchemeFile:
		location.Bucket = withoutLinks(location.Bucket)
	}
	sources := configfile.Sources{Environ: environ, Sets: []string{"remote.store.url=" + url}}
	store, _, err := configfile.ParseStore(sources)
	if err != nil {
		return place{}, err
	}
	settings := drivers.ConfigOf(store, nil, nil)
	settings.PartBytes = partBytes
	settings.Lazy = true
	return place{location, settings}, nil
}

// withoutLinks resolves the symbolic links in a path whose end need not exist.
func withoutLinks(dir string) string {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		return resolved
	}
	if dir == "/" {
		return dir
	}
	return path.Join(withoutLinks(path.Dir(dir)), path.Base(dir))
}

func (p place) url() string {
	if !p.location.IsBucket() {
		return config.FileURL(p.location.Bucket)
	}
	return p.location.String()
}

func (p place) sub(name string) place {
	if p.location.IsBucket() {
		p.location.Prefix = p.location.Key(name)
	} else {
		p.location.Bucket = path.Join(p.location.Bucket, name)
	}
	return p
}

// parent returns false if no larger place could be a store.
func (p place) parent() (place, bool) {
	if !p.location.IsBucket() {
		p.location.Bucket = path.Dir(p.location.Bucket)
		return p, p.location.Bucket != "/"
	}
	prefix := p.location.Prefix
	p.location.Prefix = prefix[:max(0, strings.LastIndex(prefix, "/"))]
	return p, prefix != ""
}

// open returns the store with a broker's retries and timeouts.
func (p place) open(ctx context.Context) (*objstore.Guard, error) {
	p.settings.URL = p.url()
	return drivers.OpenGuarded(ctx, p.settings, objstore.DefaultGuardConfig())
}
