package move

import (
	"context"
	"errors"
	"iter"
	"path"
	"strings"

	"strandline/internal/cluster"
	"strandline/tiering/backup"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// objectsPerBatch is the number of objects after which a batch takes no further partition.
const objectsPerBatch = 10_000

// batch is what both stores have of some whole partitions, and of the other keys between them.
type batch struct{ from, to storeListing }

// storeListing is a part of one store's content. Names are keys without the store's prefix.
type storeListing struct {
	objstore.Store
	layout manifest.Layout
	sizes  *manifest.Sizes // by name
}

func newStoreListing(store objstore.Store, locationID string) storeListing {
	return storeListing{store, manifest.Layout{Store: store.Location(), Location: locationID}, &manifest.Sizes{}}
}

func (s storeListing) key(name string) string { return s.Location().Key(name) }
func (s storeListing) name(key string) string { return strings.TrimPrefix(key, s.key("")) }

// objects is like List, but starts after a name, and leaves out the folder markers of other tools.
func (s storeListing) objects(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	if after != "" {
		after = s.key(after)
	}
	return func(yield func(objstore.Info, error) bool) {
		for info, err := range s.List(ctx, prefix, after) {
			if (err != nil || objstore.ValidateKey(info.Key) == nil) && !yield(info, err) {
				return
			}
		}
	}
}

// list returns the sizes of the objects under a prefix, by name.
func (s storeListing) list(ctx context.Context, prefix string) (*manifest.Sizes, error) {
	sizes := &manifest.Sizes{}
	for info, err := range s.objects(ctx, prefix, "") {
		if err != nil {
			return nil, err
		}
		sizes.Set(s.name(info.Key), info.Bytes)
	}
	return sizes, nil
}

// lacks reports whether the store says that it has no such object now.
func (s storeListing) lacks(ctx context.Context, name string) bool {
	_, err := s.Head(ctx, s.key(name))
	return errors.Is(err, objstore.ErrNotFound)
}

func (s storeListing) isManifest(name string) bool {
	_, kind, _ := s.layout.ParseKey(s.key(name))
	return kind == manifest.ManifestObject
}

func (s storeListing) manifests() manifest.Writer {
	return manifest.Writer{Store: s.Store, Layout: s.layout}
}

func has(sizes *manifest.Sizes, name string) bool {
	_, found := sizes.Lookup(name)
	return found
}

func (p *Plan) newBatch() *batch {
	id := p.owners.from.layout.Location
	return &batch{newStoreListing(p.owners.from.Store, id), newStoreListing(p.owners.to.Store, id)}
}

// boundary lies between two batches. The zero value is the start or the end of the store.
type boundary struct {
	lastName   string // of the source's last object before it
	nextFolder string // of the first partition after it
}

// batches yields all that a move copies, apart from the backups and the journal. Each batch has a listing of its own,
// so that none grows old while earlier batches are copied.
func (p *Plan) batches(ctx context.Context) iter.Seq2[*batch, error] {
	return func(yield func(*batch, error) bool) {
		if !yield(&p.owners, nil) {
			return
		}
		var start boundary
		for {
			b := p.newBatch()
			end, err := b.listSource(ctx, start, p.batchObjects)
			if err == nil {
				err = b.listTarget(ctx, start, end)
			}
			if !yield(b, err) || err != nil || end == (boundary{}) {
				return
			}
			start = end
		}
	}
}

// listSource lists whole partitions until the batch has enough objects, and returns where it has stopped.
func (b *batch) listSource(ctx context.Context, start boundary, enough int) (boundary, error) {
	var last cluster.TopicPartition
	var lastName string
	backups := backup.Prefix(b.from.layout)
	for info, err := range b.from.objects(ctx, b.from.layout.Root(), start.lastName) {
		if err != nil {
			return boundary{}, err
		}
		if strings.HasPrefix(info.Key, backups) {
			continue
		}
		name := b.from.name(info.Key)
		if path.Dir(name) == path.Dir(start.lastName) && name < start.nextFolder {
			continue // written since its partition was copied
		}
		if tp, _, ok := b.from.layout.ParseKey(info.Key); ok && tp != last {
			if b.from.sizes.Len() >= enough {
				return boundary{lastName, path.Dir(name) + "/"}, nil
			}
			last = tp
		}
		b.from.sizes.Set(name, info.Bytes)
		lastName = name
	}
	return boundary{}, nil
}

// listTarget lists what the target has in the folders of the batch.
func (b *batch) listTarget(ctx context.Context, start, end boundary) error {
	folders := map[string]bool{}
	for name := range b.from.sizes.All() {
		folders[path.Dir(name)] = true
	}
	for info, err := range b.to.objects(ctx, b.to.layout.Root(), start.lastName) {
		if err != nil {
			return err
		}
		name := b.to.name(info.Key)
		if end != (boundary{}) && name >= end.nextFolder {
			break
		}
		if folders[path.Dir(name)] {
			b.to.sizes.Set(name, info.Bytes)
		}
	}
	return nil
}
