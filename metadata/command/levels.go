package command

import (
	"errors"
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// Level is the highest metadata format version (feature "strandline.version") that this build can read. Commands are
// written at the cluster's finalised level, which may be lower.
const Level cluster.FeatureLevel = 11

// ReleaseOf returns the number of the first release that supports a level from 1 to Level. Releases 0.1 to 0.9 each
// added one.
func ReleaseOf(level cluster.FeatureLevel) string {
	switch level {
	case 10:
		return "0.17"
	case 11:
		return "0.18"
	}
	return fmt.Sprintf("0.%d", level)
}

// ErrAboveLevel is returned by Encode for a record that needs a higher metadata level than the command has.
var ErrAboveLevel = errors.New("record does not belong to the command's level")

// recordVersion is one version of one kind of record.
type recordVersion struct {
	kind    Kind
	version uint64
}

// levelByRecordVersion maps a record version to the metadata format level that introduced it. Level 1 records are
// omitted. Never add a record version to a level that has been released.
var levelByRecordVersion = map[recordVersion]cluster.FeatureLevel{
	{KindNodeRegistered, 1}:    2,
	{KindNodeUnregistered, 1}:  2,
	{KindBrokerRegistered, 2}:  2,
	{KindPartitionsAdded, 2}:   2,
	{KindPartitionsChanged, 2}: 2,

	{KindSegmentStarted, 2}:     4,
	{KindSegmentPublished, 2}:   4,
	{KindSegmentsSwapped, 1}:    4,
	{KindCleanPointRecorded, 1}: 4,
	{KindImportBegun, 1}:        4,
	{KindCatalogReset, 1}:       4,
	{KindSegmentRestored, 1}:    4,
	{KindAccessChanged, 1}:      4,
	{KindTopicHeld, 1}:          4,
	{KindRecoveryMarked, 1}:     4,
	{KindMovementSet, 1}:        4,

	{KindSegmentsSwapped, 2}: 6,

	{KindObjectsAdopted, 1}: 7,

	{KindSegmentPublished, compressedVersion}: 9,
	{KindSegmentsSwapped, compressedVersion}:  9,
	{KindSegmentRestored, compressedVersion}:  9,
	{KindObjectsAdopted, compressedVersion}:   9,
}

// LevelOf returns the lowest metadata level at which r can be written.
func LevelOf(r Record) cluster.FeatureLevel {
	return max(1, levelByRecordVersion[recordVersion{r.kind(), versionOf(r)}])
}

// versionOf returns the lowest record version that can encode all of r's fields.
func versionOf(r Record) uint64 {
	extended := false
	switch r := r.(type) {
	case BrokerRegistered:
		extended = len(r.Defaults) > 0
	case PartitionsAdded:
		extended = slices.ContainsFunc(r.Partitions, func(p NewPartition) bool { return p.MinISR != 0 })
	case PartitionsChanged:
		extended = slices.ContainsFunc(r.Changes, func(c PartitionChange) bool { return c.Layout != nil })
	case SegmentChanged:
		if slices.ContainsFunc(objectsOf(r.Event), request.ObjectSummary.Compressed) {
			return compressedVersion
		}
		switch ev := r.Event.(type) {
		case catalog.StartedEvent:
			extended = ev.Rewrite || ev.Ahead
		case catalog.PublishedEvent:
			extended = ev.Object.Rewritten || ev.Object.Imported
		case catalog.SwappedEvent:
			extended = !ev.Object.Rewritten
		}
	}
	if extended {
		return 2
	}
	return 1
}

// UsesKeyIndex reports whether r turns the key index on, or puts an object with one into the catalog. Such a record
// must follow the raise to level 11, although its encoding is older.
func UsesKeyIndex(r Record) bool {
	switch r := r.(type) {
	case TopicCreated:
		return config.EnablesKeyIndex(config.KeyIndexKey, r.Configs[config.KeyIndexKey])
	case ConfigsChanged:
		return slices.ContainsFunc(r.Changes, func(c ConfigChange) bool {
			return !c.Delete && config.EnablesKeyIndex(c.Key, c.Value)
		})
	case SegmentChanged:
		return slices.ContainsFunc(objectsOf(r.Event), request.ObjectSummary.HasKeyIndex)
	}
	return false
}

// known reports whether this build can read the record version.
func (r recordVersion) known() bool {
	return recordReaders[r.kind] != nil && (r.version == 1 || levelByRecordVersion[r] != 0)
}
