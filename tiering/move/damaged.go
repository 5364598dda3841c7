package move

import (
	"context"
	"errors"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// skipObsoleteDamage turns the errors about damaged segments into warnings, where a copied manifest shows that they
// only await their deletion (C4).
func (p *partitionCopy) skipObsoleteDamage(ctx context.Context, m *manifest.Manifest) error {
	c := p.copier
	for _, name := range p.damagedSegments() {
		obsolete, err := p.isObsolete(ctx, m, name)
		if errors.Is(err, manifest.ErrCorrupt) || errors.Is(err, objstore.ErrNotFound) {
			continue // the target lacks a run or the replacement
		} else if err != nil {
			return err
		}
		if obsolete {
			c.mu.Lock()
			delete(c.damaged, name)
			c.report.Skipped = append(c.report.Skipped, p.from.key(name))
			c.mu.Unlock()
		}
	}
	return nil
}

func (p *partitionCopy) damagedSegments() (names []string) {
	p.copier.mu.Lock()
	defer p.copier.mu.Unlock()
	for name := range p.copier.damaged {
		if tp, kind, _ := p.from.layout.ParseKey(p.from.key(name)); tp == p.tp && kind == manifest.SegmentObject {
			names = append(names, name)
		}
	}
	return names
}

// isObsolete reports whether the records of a damaged segment are deleted, or the target has its replacement.
func (p *partitionCopy) isObsolete(ctx context.Context, m *manifest.Manifest, name string) (bool, error) {
	base, ok := manifest.SegmentBase(name)
	if !ok {
		return false, nil
	}
	for live, err := range p.to.manifests().LiveSegments(ctx, m) {
		if err != nil {
			return false, err
		}
		if live.Base > base {
			break
		}
		if base < live.End {
			return p.replacesDamaged(ctx, live, name)
		}
	}
	return m.Deleted || base < m.LiveStart, nil
}

// replacesDamaged is replacedBy for an object of the source, whose footer may be unreadable.
func (p *partitionCopy) replacesDamaged(ctx context.Context, live manifest.Segment, name string) (bool, error) {
	liveKey := p.to.layout.Relocate(live.Key)
	if liveKey == p.to.key(name) {
		return false, nil
	}
	successor, err := segmentCreatedAt(ctx, p.to, liveKey, live.Object.ObjectBytes)
	if err != nil {
		return false, err
	}
	old, err := segmentCreatedAt(ctx, p.from, p.from.key(name), max(p.from.sizes.Of(name), p.later.Of(name)))
	if errors.Is(err, segmentobject.ErrCorrupt) || errors.Is(err, objstore.ErrNotFound) {
		return live.Generation > 0, nil // only a swap can have replaced it
	}
	return err == nil && !old.After(successor), err
}
