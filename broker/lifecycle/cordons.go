package lifecycle

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// CordonsSettled reports whether a heartbeat has nothing to add about a broker's dirs: the
// image shows just the cordoned ones as such, or the cluster cannot store cordons yet.
func CordonsSettled(img *image.Image, dirs, cordoned []cluster.DirectoryID) bool {
	differs := func(dir cluster.DirectoryID) bool { return img.Cordoned(dir) != slices.Contains(cordoned, dir) }
	return img.MovementObstacle() != "" || !slices.ContainsFunc(dirs, differs)
}
