package journalobject

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"strandline/internal/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

const keyFormat = "%020d-%010d/%013d-%d-%d.v1"

// Series identifies the objects whose pieces fit together. Within a series, a leader epoch has one history (I3).
// Restored disks use epochs again, so they begin a new series.
type Series struct {
	Generation uint64 // of the cluster's owner object
	Restores   uint32 // image.Image.RestoreNumber
}

// PresentSeries returns the series that a cluster writes now, from its ownership of the store and its image.
func PresentSeries(owner interface{ Generation() uint64 }, img interface{ RestoreNumber() uint32 }) Series {
	return Series{Generation: owner.Generation(), Restores: img.RestoreNumber()}
}

// Compare orders series by age, the earliest first.
func (s Series) Compare(other Series) int {
	return cmp.Or(cmp.Compare(s.Generation, other.Generation), cmp.Compare(s.Restores, other.Restores))
}

// Name is what an object's key says.
type Name struct {
	Series Series
	// CutMs is when the round read its high watermarks, by the broker's clock.
	CutMs  int64
	Broker cluster.BrokerID
	Pieces int32
}

// Key returns the object's key. Keys sort by series, and then by time.
func (n Name) Key(l manifest.Layout) string {
	return l.JournalPrefix() +
		fmt.Sprintf(keyFormat, n.Series.Generation, n.Series.Restores, n.CutMs, n.Broker, n.Pieces)
}

// ParseKey returns false for any key that Name.Key does not make.
func ParseKey(l manifest.Layout, key string) (n Name, ok bool) {
	name, found := strings.CutPrefix(key, l.JournalPrefix())
	if !found {
		return Name{}, false
	}
	_, err := fmt.Sscanf(name, keyFormat, &n.Series.Generation, &n.Series.Restores, &n.CutMs, &n.Broker, &n.Pieces)
	return n, err == nil && n.CutMs >= 0 && n.Key(l) == key
}

// Object is a listed object.
type Object struct {
	Name Name
	objstore.Info
}

// List returns the journal's objects in the order of their keys. It leaves out any other key.
func List(ctx context.Context, store objstore.Store, l manifest.Layout) (all []Object, _ error) {
	for info, err := range store.List(ctx, l.JournalPrefix(), "") {
		if err != nil {
			return nil, err
		}
		if name, ok := ParseKey(l, info.Key); ok {
			all = append(all, Object{name, info})
		}
	}
	return all, nil
}
