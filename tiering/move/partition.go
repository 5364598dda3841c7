package move

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// partitionCopy finishes one partition after the objects of its batch are copied. It does not change the batch.
type partitionCopy struct {
	*batch
	copier *copier
	tp     cluster.TopicPartition
	// later holds the objects that were copied although the batch's listing lacks them.
	later manifest.Sizes
	// An earlier copy has left these names in the target: all its manifests, and the segments that the source lacks.
	earlierManifests, earlierSegments []string
}

func (c *copier) partitionsOf(b *batch) map[cluster.TopicPartition]*partitionCopy {
	all := map[cluster.TopicPartition]*partitionCopy{}
	for name := range b.from.sizes.All() {
		if tp, _, ok := b.from.layout.ParseKey(b.from.key(name)); ok && all[tp] == nil {
			all[tp] = &partitionCopy{batch: b, copier: c, tp: tp}
		}
	}
	for name := range b.to.sizes.All() {
		tp, kind, _ := b.to.layout.ParseKey(b.to.key(name))
		switch p := all[tp]; {
		case p == nil:
		case kind == manifest.ManifestObject:
			p.earlierManifests = append(p.earlierManifests, name)
		case kind == manifest.SegmentObject && !has(b.from.sizes, name):
			p.earlierSegments = append(p.earlierSegments, name)
		}
	}
	return all
}

// sourceManifests is a partition's manifests at one moment.
type sourceManifests struct {
	listed *manifest.Sizes
	// newest names its runs by the target's keys. It is nil if there is no manifest, or if the newest is damaged.
	newest *manifest.Manifest
	// name and data are the object of newest. They are kept because the source may delete it during the copy.
	name string
	data []byte
}

// finish copies the manifests, once the target has the objects of the newest (C1, C2).
func (p *partitionCopy) finish(ctx context.Context) error {
	var absent []string // the keys that the source lacked before this attempt
	sawNone := false
	for attempt := range listingsMax {
		s, err := p.readManifests(ctx)
		switch {
		case errors.Is(err, objstore.ErrNotFound):
			continue
		case err != nil:
			return err
		case s.listed.Len() == 0 && !sawNone: // a listing can miss both a manifest and its replacement
			sawNone = true
			continue
		case s.newest == nil:
			return p.copier.copyListed(ctx, p.batch, s.listed, func(string) bool { return false })
		}
		listsAgain := attempt > 0 || !has(p.from.sizes, s.name)
		if listsAgain {
			if err := p.copyLaterObjects(ctx, endOf(s.newest)); err != nil {
				return err
			}
		}
		missing, err := p.missingKeys(ctx, s.newest)
		if err != nil {
			return err
		}
		if containsAll(absent, missing) {
			return p.publish(ctx, s, missing)
		}
		if listsAgain {
			absent = missing
		}
	}
	p.copier.mu.Lock()
	defer p.copier.mu.Unlock()
	p.copier.unfinished = fmt.Errorf("%s: %w; set a longer remote.recovery.window.ms to keep them",
		p.from.layout.PartitionPrefix(p.tp), ErrSourceTooBusy)
	return nil
}

func containsAll(sorted, keys []string) bool {
	for _, key := range keys {
		if _, found := slices.BinarySearch(sorted, key); !found {
			return false
		}
	}
	return true
}

// readManifests fails with objstore.ErrNotFound if the source replaces the newest manifest meanwhile.
func (p *partitionCopy) readManifests(ctx context.Context) (s sourceManifests, err error) {
	if s.listed, err = p.from.list(ctx, p.from.layout.ManifestPrefix(p.tp)); err != nil {
		return s, err
	}
	for name := range s.listed.All() {
		if _, ok := p.from.layout.ParseManifestKey(p.tp, p.from.key(name)); ok {
			s.name = name
		}
	}
	if s.name == "" {
		return s, nil
	}
	s.data, err = p.readVerified(ctx, p.from.key(s.name), s.listed.Of(s.name))
	if err == nil {
		s.newest, err = p.from.manifests().Read(ctx, p.from.key(s.name))
	}
	if errors.Is(err, manifest.ErrCorrupt) || errors.Is(err, segmentobject.ErrCorrupt) {
		return s, nil
	} else if err != nil {
		return s, err
	}
	for i, run := range s.newest.Runs {
		s.newest.Runs[i].Key = p.to.layout.Relocate(run.Key)
	}
	return s, nil
}

// endOf returns the offset after a manifest's segments, which may lie above its remote end offset.
func endOf(m *manifest.Manifest) cluster.Offset {
	end := m.RemoteEnd
	for _, run := range m.Runs {
		end = max(end, run.End)
	}
	for _, s := range m.Segments {
		end = max(end, s.End)
	}
	return end
}

// copyLaterObjects copies what the source has written since the batch's listing. It leaves out the segments from end
// on, because a recovery would take a gap among them for a loss.
func (p *partitionCopy) copyLaterObjects(ctx context.Context, end cluster.Offset) error {
	var added manifest.Sizes
	for info, err := range p.from.objects(ctx, p.from.layout.PartitionPrefix(p.tp), "") {
		if err != nil {
			return err
		}
		name := p.from.name(info.Key)
		if base, isSegment := manifest.SegmentBase(name); (!isSegment || base < end) && !p.wasCopied(name) {
			added.Set(name, info.Bytes)
		}
	}
	err := p.copier.copyListed(ctx, p.batch, &added, p.from.isManifest)
	for name, size := range added.All() {
		p.later.Set(name, size)
	}
	return err
}

// wasCopied reports whether this run has copied a segment or run, or has found it damaged.
func (p *partitionCopy) wasCopied(name string) bool {
	return has(p.from.sizes, name) || has(&p.later, name)
}

// missingKeys returns the source's keys of a manifest's objects that the target lacks, in order.
func (p *partitionCopy) missingKeys(ctx context.Context, m *manifest.Manifest) (keys []string, _ error) {
	if m.Deleted {
		return nil, nil
	}
	check := func(key string) {
		key = p.from.layout.Relocate(key)
		if name := p.from.name(key); !p.wasCopied(name) && p.to.sizes.Of(name) == 0 {
			keys = append(keys, key)
		}
	}
	for _, run := range m.Runs {
		check(run.Key)
	}
	for s, err := range p.to.manifests().LiveSegments(ctx, m) {
		if errors.Is(err, manifest.ErrCorrupt) || errors.Is(err, objstore.ErrNotFound) {
			break
		} else if err != nil {
			return nil, err
		}
		check(s.Key)
	}
	slices.Sort(keys)
	return keys, nil
}

// publish copies the manifests, and removes what they make obsolete. The newest goes first, because an earlier one
// alone would pass for a whole partition.
func (p *partitionCopy) publish(ctx context.Context, s sourceManifests, missing []string) error {
	c := p.copier
	copied, err := p.copyBytes(ctx, s.name, s.data)
	if err := c.count(s.name, int64(len(s.data)), copied, err); err != nil {
		return err
	}
	if err := c.copyListed(ctx, p.batch, s.listed, func(name string) bool { return name == s.name }); err != nil {
		return err
	}
	if err := p.skipObsoleteDamage(ctx, s.newest); err != nil {
		return err
	}
	removed, err := p.removeDead(ctx, s)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.report.Removed += removed
	c.report.Missing = append(c.report.Missing, missing...)
	return err
}
