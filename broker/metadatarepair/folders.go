package metadatarepair

import "strandline/internal/cluster"

// FoundFolder reports whether a lone broker had the partition's folder at its start. Call it before StartCheckpointer.
func (r *Repairer) FoundFolder(tp cluster.TopicPartition) bool {
	return r.survey.Folders[tp].Path != ""
}

// Gaps returns the first local offset of each tiered log that begins above the catalog's remote end (I4). Either the
// disk has lost segments, or the metadata lacks their uploads. Call it after Run, and before any log is opened.
func (r *Repairer) Gaps() map[cluster.TopicPartition]cluster.Offset {
	gaps := map[cluster.TopicPartition]cluster.Offset{}
	for tp, f := range r.survey.Folders {
		t, _, exists := r.cfg.Metadata.Image().Partition(tp)
		sum, known := r.cfg.Metadata.Catalog().Summary(tp)
		if !exists || (!known && !t.Tiered) || sum.Importing() {
			continue
		}
		covered := f.LogStart
		if known {
			covered = max(sum.RemoteEnd, sum.LogStart)
		}
		bases, _ := f.SegmentBaseOffsets(r.cfg.FS) // opening the log reports the error
		if len(bases) == 0 || bases[0] <= covered {
			continue
		}
		gaps[tp] = bases[0]
		r.cfg.Logger.Warn(
			"the metadata knows no upload of the records before the first local segment",
			"topic",
			t.Name,
			"partition",
			tp.Partition,
			"from",
			covered,
			"to",
			bases[0]-1,
			"remedy",
			"run `strandline tier recover --execute`, which takes them from the store. Consumers skip those that it lacks; "+
				"if a backup has the segment files, stop the broker and copy them into the partition's folder",
		)
	}
	return gaps
}
