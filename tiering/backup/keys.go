package backup

import (
	"fmt"
	"strings"

	"strandline/tiering/manifest"
)

// Series names the objects that replace each other: a partition of __consumer_offsets,
// or Cluster.
type Series int32

// Cluster is the series of snapshots.
const Cluster Series = -1

// Name identifies an object. Within a generation and a series, keys sort by epoch and sequence.
type Name struct {
	// Generation is that of the writer's owner object.
	Generation uint64
	Series     Series
	// Epoch rises when a cluster finds objects that are ahead of it (B4).
	Epoch    uint64
	Sequence uint64
}

// Prefix is the prefix of all backup objects of a location.
func Prefix(l manifest.Layout) string { return l.Root() + "backup/" }

// SeriesPrefix is the prefix of the objects of n's generation and series.
func (n Name) SeriesPrefix(l manifest.Layout) string {
	if n.Series == Cluster {
		return fmt.Sprintf("%s%020d/cluster-", Prefix(l), n.Generation)
	}
	return fmt.Sprintf("%s%020d/offsets-%d-", Prefix(l), n.Generation, n.Series)
}

// Key returns the object's key.
func (n Name) Key(l manifest.Layout) string {
	return fmt.Sprintf("%s%020d-%020d", n.SeriesPrefix(l), n.Epoch, n.Sequence)
}

// ParseKey is the inverse of Name.Key.
func ParseKey(l manifest.Layout, key string) (Name, bool) {
	n, rest := Name{Series: Cluster}, strings.TrimPrefix(key, Prefix(l))
	_, err := fmt.Sscanf(rest, "%d/cluster-%d-%d", &n.Generation, &n.Epoch, &n.Sequence)
	if err != nil {
		_, err = fmt.Sscanf(rest, "%d/offsets-%d-%d-%d", &n.Generation, &n.Series, &n.Epoch, &n.Sequence)
	}
	return n, err == nil && n.Key(l) == key
}
