package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"strandline/integration/kit/chaos"
	"strandline/integration/kit/history"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
	"strandline/tiering/segmentobject"
)

// The functions of this file read the shared store directly. That takes no fake time, so
// no request of a broker falls between two of their reads.

// recordsOf returns the records in a segment's object.
func (c *Cluster) recordsOf(s catalog.Segment) ([]history.Record, error) {
	if s.LeaderEpoch != cluster.NoLeaderEpoch {
		return c.recordsIn(s.Key, s.Base, s.Object)
	}
	// A recovery lists an obsolete object with other epochs than its footer has (catalog.WithPlaceholderOffsets).
	index, err := segmentobject.OpenIndex(context.Background(), c.store, s.Key, s.Object.ObjectBytes)
	if err != nil {
		return nil, err
	}
	return c.recordsIn(s.Key, s.Base, index.Summary())
}

func (c *Cluster) recordsIn(key string, base cluster.Offset, o request.ObjectSummary) ([]history.Record, error) {
	view := segmentobject.PlainView{Store: c.store, Key: key, Summary: o}
	plain, err := view.Open(context.Background(), 0, o.PlainBytes())
	if err != nil {
		return nil, err
	}
	defer func() { _ = plain.Close() }()
	batches := make([]byte, o.SegmentBytes)
	if _, err := io.ReadFull(plain, batches); err != nil {
		return nil, err
	}
	return chaos.Decode(batches, int64(base))
}

func (c *Cluster) manifestsAt(location string) manifest.Writer {
	return manifest.Writer{Store: c.store, Layout: manifest.Layout{Store: storeLink{}.Location(), Location: location}}
}

// checkManifest requires that a recovery from the store would find all its objects.
func (c *Cluster) checkManifest(tp cluster.TopicPartition, location string) error {
	ctx := context.Background()
	manifests := c.manifestsAt(location)
	latest, err := manifests.Latest(ctx, tp)
	if latest == nil {
		return err
	}
	for s, err := range manifests.LiveSegments(ctx, latest) {
		if err == nil {
			_, err = c.store.Head(ctx, s.Key)
		}
		if err != nil {
			return fmt.Errorf("the latest manifest, of generation %d, names [%d, %d): %w",
				latest.Generation, s.Base, s.End, err)
		}
	}
	return nil
}

// AuditStore waits until the store of a healed cluster has the catalog's live objects and
// no others. After a clock jump, the others may stay for hours.
func (c *Cluster) AuditStore() {
	for began := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		err := c.compareStore()
		if err == nil {
			return
		}
		if time.Since(began) > c.plan.RecoveryTimeout {
			c.history.Addf(history.StoreDiffers, "%v", err)
			return
		}
	}
}

func (c *Cluster) compareStore() error {
	node := c.machines[0].readyNode()
	if node == nil {
		return errors.New("node 1 is not ready")
	}
	stored := map[string]int64{}
	for info, err := range c.store.List(context.Background(), "", "") {
		if err != nil {
			return err
		}
		if strings.HasSuffix(info.Key, manifest.SegmentSuffix) {
			stored[info.Key] = info.Bytes
		}
	}
	for tp := range node.Catalog().Partitions() {
		for s, err := range node.Catalog().Segments(tp, 0) {
			switch {
			case err != nil:
				return err
			case s.State == catalog.Live && stored[s.Key] != s.Object.ObjectBytes:
				return fmt.Errorf("the live object %s has %d of %d bytes", s.Key, stored[s.Key], s.Object.ObjectBytes)
			case s.State != catalog.Live && c.plan.SteadyClocks:
				return fmt.Errorf("the %s object %s is not swept", s.State, s.Key)
			}
			delete(stored, s.Key)
		}
	}
	if len(stored) > 0 && c.plan.SteadyClocks {
		return fmt.Errorf("the catalog does not name these objects: %v", stored)
	}
	return nil
}
