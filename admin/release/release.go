// Package release holds the number of this release, and derives the version that a binary reports.
package release

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// Number is the release that this source is, or leads up to. The Makefile reads this line, and refuses a tag that
// differs.
const Number = "0.18.0"

// Identify returns the version and commit of the running binary. The arguments come from linker flags, and win unless
// empty.
func Identify(linkedVersion, linkedCommit string) (version, commit string) {
	info, _ := debug.ReadBuildInfo()
	version, commit = fromBuildInfo(Number, cmp.Or(info, new(debug.BuildInfo)))
	return cmp.Or(linkedVersion, version), cmp.Or(linkedCommit, commit)
}

// fromBuildInfo derives the version and commit from what the Go tool recorded. With
// -buildvcs=false, or outside a clone, the tool records neither.
func fromBuildInfo(number string, info *debug.BuildInfo) (version, commit string) {
	dirty := ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value[:min(len(s.Value), 12)]
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = "-dirty"
		}
	}
	if version = info.Main.Version; version != "v"+number {
		version = strings.TrimSuffix(number+"-dev+"+commit+dirty, "+")
	}
	return version, cmp.Or(commit, "unknown")
}
