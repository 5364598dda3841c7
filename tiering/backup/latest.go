package backup

import (
	"context"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// ReadSnapshotAfter returns the newest intact snapshot whose key sorts after the given one, and the last key that it
// has seen. The snapshot is nil if there is no such snapshot. It downloads no group offsets.
func ReadSnapshotAfter(
	ctx context.Context, store objstore.Store, l manifest.Layout, after string,
) (_ *Snapshot, last string, _ error) {
	var names []ObjectName
	for info, err := range store.List(ctx, Prefix(l), after) {
		if err != nil {
			return nil, after, err
		}
		if n, ok := ParseKey(l, info.Key); ok && n.Series == SnapshotSeries {
			names = append(names, n)
		}
	}
	if len(names) == 0 {
		return nil, after, nil
	}
	snapshot, _, err := readNewestIntactObject[Snapshot](ctx, &reader{store: store, layout: l}, names)
	if err != nil {
		return nil, after, err
	}
	return snapshot, names[len(names)-1].Key(l), nil
}
