package manifest

import (
	"context"
	"strings"

	"strandline/internal/cluster"
)

// ParseManifestKey returns the version in the key of one of a partition's manifests, or false for any other key.
func (l Layout) ParseManifestKey(tp cluster.TopicPartition, key string) (Version, bool) {
	name, ok := strings.CutPrefix(key, l.ManifestPrefix(tp))
	if !ok {
		return Version{}, false
	}
	return parseManifestKey(name)
}

// ListFrom is like List, but leaves out the manifests before a version.
func (w Writer) ListFrom(ctx context.Context, tp cluster.TopicPartition, from Version) ([]ListedManifest, error) {
	after := ""
	if from != (Version{}) {
		key := w.Layout.ManifestKey(tp, from)
		after = key[:len(key)-1] // a listing starts after a key, and this is the nearest shorter one
	}
	var out []ListedManifest
	for info, err := range w.Store.List(ctx, w.Layout.ManifestPrefix(tp), after) {
		if err != nil {
			return nil, err
		}
		if v, ok := w.Layout.ParseManifestKey(tp, info.Key); ok && !v.Less(from) {
			out = append(out, ListedManifest{info.Key, v, info.Modified})
		}
	}
	return out, nil
}
