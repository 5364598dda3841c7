package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"strandline/integration/kit/chaos"
	"strandline/internal/disk"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

var _ chaos.ErasableCluster = (*Cluster)(nil)

// Holders implements chaos.ErasableCluster. It reads the disks of the machines that are down too, with their caches.
func (c *Cluster) Holders(wanted [][]byte) (holders []string, _ error) {
	holds := func(data []byte) bool {
		return slices.ContainsFunc(wanted, func(w []byte) bool { return bytes.Contains(data, w) })
	}
	for _, m := range c.machines {
		walkFiles(m.currentDisk(), "/", func(name string, data []byte) {
			if holds(data) {
				holders = append(holders, fmt.Sprintf("node %d: %s", m.id, name))
			}
		})
	}
	objects, err := c.listStore()
	for _, o := range objects {
		data, err := c.plainObject(o)
		if err != nil && !errors.Is(err, objstore.ErrNotFound) {
			return holders, err
		}
		if holds(data) {
			holders = append(holders, o.Key)
		}
	}
	return holders, err
}

// walkFiles visits the files under a name, except those that a broker removes meanwhile.
func walkFiles(fs disk.FS, name string, visit func(name string, data []byte)) {
	inner, _ := fs.List(name) // a file has none
	for _, n := range inner {
		walkFiles(fs, path.Join(name, n), visit)
	}
	if len(inner) > 0 {
		return
	}
	if data, err := disk.ReadFile(fs, name); err == nil {
		visit(name, data)
	}
}

func (c *Cluster) listStore() (objects []objstore.Info, _ error) {
	for o, err := range c.store.List(context.Background(), "", "") {
		if err != nil {
			return nil, err
		}
		objects = append(objects, o)
	}
	return objects, nil
}

// plainObject returns an object's bytes, without the compression of a segment object.
func (c *Cluster) plainObject(o objstore.Info) ([]byte, error) {
	ctx := context.Background()
	if !strings.HasSuffix(o.Key, manifest.SegmentSuffix) {
		return objstore.ReadAll(ctx, c.store, o.Key, 1<<30)
	}
	index, err := segmentobject.OpenIndex(ctx, c.store, o.Key, o.Bytes)
	if err != nil {
		return nil, err
	}
	view := segmentobject.PlainView{Store: c.store, Key: o.Key, Summary: index.Summary()}
	plain, err := view.Open(ctx, 0, index.Summary().PlainBytes())
	if err != nil {
		return nil, err
	}
	defer func() { _ = plain.Close() }()
	return io.ReadAll(plain)
}

// LoseManifests implements chaos.ErasableCluster.
func (c *Cluster) LoseManifests(loss chaos.ManifestLoss) error {
	ctx := context.Background()
	objects, err := c.listStore()
	passed := map[string]bool{} // the partitions' folders
	for _, o := range slices.Backward(objects) {
		folder, name := path.Split(o.Key)
		if !strings.HasPrefix(name, "manifest-") {
			continue
		}
		switch isNewest := !passed[folder]; {
		case loss == chaos.ManifestsVanish, loss == chaos.NewestManifestsVanish && isNewest:
			err = errors.Join(err, c.store.Delete(ctx, o.Key))
		case loss == chaos.ManifestsAreDamaged:
			_, failed := c.store.Put(ctx, o.Key, objstore.NewBytesBody([]byte("damaged")), objstore.PutOptions{})
			err = errors.Join(err, failed)
		}
		passed[folder] = true
	}
	return err
}

// DeleteUnknownObjects implements chaos.ErasableCluster.
func (c *Cluster) DeleteUnknownObjects() error {
	objects, err := c.listStore()
	c.AwaitMetadata() // the catalog then has every listed upload of this cluster
	node := c.machines[0].readyNode()
	if node == nil {
		return errors.New("node 1 is not ready")
	}
	known := map[string]bool{}
	for tp := range node.Catalog().Partitions() {
		for s, err := range node.Catalog().Segments(tp, 0) {
			if err != nil {
				return err
			}
			known[s.Key] = true
		}
	}
	for _, o := range objects {
		if strings.HasSuffix(o.Key, manifest.SegmentSuffix) && !known[o.Key] {
			err = errors.Join(err, c.store.Delete(context.Background(), o.Key))
		}
	}
	return err
}
