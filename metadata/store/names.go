package store

import (
	"regexp"
	"slices"

	"strandline/internal/disk"
)

// databaseFileName matches the names that Pebble gives to its files.
var databaseFileName = regexp.MustCompile(`^(LOCK` +
	`|\d{6,}(-\d+)?\.(log|sst|blob)` +
	`|(MANIFEST|OPTIONS)-\d{6,}` +
	`|(temporary|CURRENT)\.\d{6,}\.dbtmp` +
	`|marker\.[a-z-]+\.\d{6,}\.[A-Z0-9-]+)$`)

// ListFiles returns the names of a database's own files. Other programs can leave files in its folder. Pebble would
// replay one named 2024.log, and refuse to open beside one named marker.txt.
func ListFiles(fs disk.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return !databaseFileName.MatchString(name) }), err
}
