package config

import (
	"net/url"
	"path/filepath"
	"strings"
)

// checkDirsNotNested rejects nested log directories and a directory tier inside a log directory,
// because each would mistake the other's files for its own. It compares paths and
// does not follow links.
func checkDirsNotNested(b *Broker, _ values) error {
	for i, inner := range b.LogDirs {
		for j, outer := range b.LogDirs {
			if i != j && isInsideDir(inner, outer) {
				return keyErr("log.dirs", "log.dirs: %s lies in %s: log directories must lie beside each other", inner, outer)
			}
		}
	}
	tier, ok := strings.CutPrefix(b.Store.URL, "file://")
	if !ok {
		return nil
	}
	if plain, err := url.PathUnescape(tier); err == nil {
		tier = plain
	}
	for _, dir := range b.LogDirs {
		if isInsideDir(tier, dir) {
			return keyErr(b.Store.URLKey(), "%s=%s lies in the log directory %s: choose a directory beside it",
				b.Store.URLKey(), RedactURL(b.Store.URL), dir)
		}
	}
	return nil
}

// isInsideDir reports whether inner equals outer or is below it.
func isInsideDir(inner, outer string) bool {
	in, err1 := filepath.Abs(inner)
	out, err2 := filepath.Abs(outer)
	if err1 != nil || err2 != nil {
		return false
	}
	rel, err := filepath.Rel(out, in)
	return err == nil && rel != ".." && !strings.HasPrefix(rel, "../")
}
