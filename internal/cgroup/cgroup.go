// Package cgroup reads the limits and the CPU throttling of the process's Linux control group, in version 1 or 2.
// Each function takes the root of the file system.
//
// Goroutines: none.
package cgroup

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Group is a group of one controller.
type Group struct {
	// Dir is the group's directory, and mount is that of its highest visible ancestor. Neither begins with a slash.
	Dir, mount string
	version1   bool
}

// Own returns this process's group of a controller, such as "memory".
func Own(root fs.FS, controller string) (Group, bool) {
	group, version1 := ownGroup(root, controller)
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	for line := range strings.Lines(string(mounts)) {
		before, after, _ := strings.Cut(line, " - ")
		place, kind := strings.Fields(before), strings.Fields(after)
		if len(place) < 5 || len(kind) < 3 {
			continue
		}
		switch {
		case version1 && kind[0] == "cgroup" && lists(kind[2], controller):
		case !version1 && kind[0] == "cgroup2":
		default:
			continue
		}
		// A container may see only a part of the hierarchy.
		top := strings.TrimSuffix(unescape.Replace(place[3]), "/")
		if below, ok := strings.CutPrefix(group+"/", top+"/"); ok && !strings.HasPrefix(below, "../") {
			mount := path.Join(".", unescape.Replace(place[4]))
			return Group{Dir: path.Join(mount, below), mount: mount, version1: version1}, true
		}
	}
	return Group{}, false
}

var unescape = strings.NewReplacer(`\040`, " ", `\134`, `\`)

func lists(list, controller string) bool {
	return slices.Contains(strings.Split(list, ","), controller)
}

// ownGroup prefers version 1, because a controller that is mounted there is missing from version 2.
func ownGroup(root fs.FS, controller string) (group string, version1 bool) {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		switch fields := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(fields) < 3:
		case lists(fields[1], controller):
			return fields[2], true
		case fields[0] == "0":
			group = fields[2]
		}
	}
	return group, false
}

// withAncestors returns the directories of the group and of its visible ancestors.
func (g Group) withAncestors() (dirs []string) {
	for dir := g.Dir; len(dir) > len(g.mount); dir = path.Dir(dir) {
		dirs = append(dirs, dir)
	}
	return append(dirs, g.mount)
}

// readNumber returns the number that follows prefix at the start of a line of a file, or 0.
func readNumber(root fs.FS, file, prefix string) int64 {
	text, _ := fs.ReadFile(root, file)
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			digits, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			n, _ := strconv.ParseInt(digits, 10, 64)
			return n
		}
	}
	return 0
}
