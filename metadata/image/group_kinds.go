package image

import (
	"strandline/internal/cluster"
	"strandline/metadata/command"
)

// GroupKindsLevel is the level of VersionFeature from which __consumer_offsets may hold
// share groups and Streams groups. The first such group raises the level.
const GroupKindsLevel = BucketLevel

// groupKindLevels are the default levels of share.version and streams.version. Stored
// values are relative to them, so they must never change.
var groupKindLevels = map[string]cluster.FeatureLevel{ShareFeature: 2, StreamsFeature: 1}

// GroupKindsUnsupportedReason says why there can be no share or Streams group yet, or "".
func (i *Image) GroupKindsUnsupportedReason() string {
	return i.levelUnsupportedReason("Share groups and Streams groups need", GroupKindsLevel)
}

// FeatureLevel returns the level of one feature, even if some node does not support it yet.
func (i *Image) FeatureLevel(name string) cluster.FeatureLevel {
	return FeatureLevelIn(i.meta.Features, name)
}

// SetFeature returns the record that sets any feature but VersionFeature and
// TransactionFeature. For ShareFeature and StreamsFeature it holds the distance from the
// default. That is never positive, so earlier builds read the feature as off, and an
// upgraded cluster has it on without a change.
func SetFeature(name string, level cluster.FeatureLevel) command.Record {
	return command.FeatureSet{Name: name, Level: level - groupKindLevels[name]}
}
