package recovery

import (
	"context"
	"slices"
	"strings"

	"strandline/metadata/catalog"
	"strandline/metadata/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
	"strandline/tiering/segmentobject"
)

// takeWhole plans a partition from its manifest alone (V7).
func (r *Recovery) takeWhole(part *partitionPlan) {
	m, old := part.manifest, part.summary.Readable()
	// Logs that have seen later metadata are those that the objects were made from.
	// Otherwise a copy of this broker may have made them, from other records.
	if uploaded := max(old.RemoteEnd, old.LogStart); !r.behind && max(m.Floor, m.LogStart) > uploaded {
		end, _, err := r.logEnd(part)
		part.unverified = err != nil || end > uploaded
	}
	part.whole, part.summary = true, catalog.NewSummary()
	part.summary.LogStart, part.summary.RemoteEnd = max(old.LogStart, m.LogStart), m.LiveStart
}

// trustsFooter reports whether an object may become live without a manifest that names it (V7).
func (r *Recovery) trustsFooter(part *partitionPlan, x *segmentobject.Index) (bool, error) {
	if o := x.Summary(); o.Rewritten || o.Imported {
		return false, nil
	}
	s, known, err := r.cfg.Metadata.Catalog().Find(part.tp, x.Footer().Segment)
	return !known || s.State != catalog.Replaced, err
}

// restoreWhole replaces the catalog's live segments. The floor stays within them even
// if some are lost, because no replica serves its own records below it.
func (r *Recovery) restoreWhole(ctx context.Context, part *partitionPlan) error {
	req := request.RestoreSegments{Partition: part.tp, Generation: part.manifest.Generation, Floor: min(part.manifest.Floor, part.start)}
	if len(part.segments) == 0 {
		return r.submit(ctx, req)
	}
	req.Floor = min(part.manifest.Floor, part.segments[len(part.segments)-1].End)
	for req.Segments = range slices.Chunk(part.segments, segmentsPerRequest) {
		if err := r.submit(ctx, req); err != nil {
			return err
		}
	}
	return nil
}

// unverifiedFolders returns the folders with records that a manifest's objects would hide.
func (p *plan) unverifiedFolders() []string {
	var folders []string
	for _, part := range p.partitions {
		if part.unverified {
			folders = append(folders, part.folder.Path)
		}
	}
	slices.Sort(folders)
	return folders
}

// losesCompacted reports whether a list that replaces the catalog's has holes. A hole
// may have held the tombstones of earlier records.
func (p *plan) losesCompacted() bool {
	return slices.ContainsFunc(p.partitions, func(part *partitionPlan) bool { return part.whole && len(part.lost) > 0 })
}

// compactedPartitions returns partitions whose objects may have been replaced.
func (r *Recovery) compactedPartitions() (all []cluster.TopicPartition) {
	for t := range r.cfg.Metadata.Image().Topics() {
		for n := range t.Partitions {
			tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}
			if sum, _ := r.cfg.Metadata.Catalog().Summary(tp); sum.Generation > 0 || tierCompacted(t) {
				all = append(all, tp)
			}
		}
	}
	return all[:min(len(all), probesMax)]
}

func tierCompacted(t *image.Topic) bool {
	return t.Tiered && strings.Contains(t.Configs["cleanup.policy"], "compact")
}

// probeManifest returns errStoreAhead if the manifest is ahead of the catalog, and else nil.
func (r *Recovery) probeManifest(ctx context.Context, w manifest.Writer, tp cluster.TopicPartition) error {
	sum, _ := r.cfg.Metadata.Catalog().Summary(tp)
	if m, _ := w.Latest(ctx, tp); m != nil && m.AheadOf(sum) {
		return errStoreAhead
	}
	return nil
}
