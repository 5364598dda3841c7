package lifecycle

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// CordonsUpToDate reports whether a heartbeat need not report cordons: the image already
// marks exactly the cordoned directories, or the cluster cannot store cordons yet.
func CordonsUpToDate(img *image.Image, dirs, cordoned []cluster.DirectoryID) bool {
	differs := func(dir cluster.DirectoryID) bool { return img.Cordoned(dir) != slices.Contains(cordoned, dir) }
	return img.MovementUnsupportedReason() != "" || !slices.ContainsFunc(dirs, differs)
}
