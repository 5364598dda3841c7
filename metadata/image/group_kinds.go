package image

import (
	"strandline/internal/cluster"
	"strandline/metadata/command"
)

// ShareAndStreamsGroupsLevel is the metadata format version needed to store share groups and Streams groups in
// __consumer_offsets. The cluster is upgraded to it when the first group of either kind is created.
const ShareAndStreamsGroupsLevel = BucketLevel

// defaultGroupFeatureLevels are the default levels of share.version and streams.version. Stored
// values are relative to them, so they must never change.
var defaultGroupFeatureLevels = map[string]cluster.FeatureLevel{ShareFeature: 2, StreamsFeature: 1}

// ShareAndStreamsGroupsUnsupportedReason says why there can be no share or Streams group yet, or "".
func (i *Image) ShareAndStreamsGroupsUnsupportedReason() string {
	return i.levelUnsupportedReason("Share groups and Streams groups need", ShareAndStreamsGroupsLevel)
}

// FeatureLevel returns the level of one feature, even if some node does not support it yet.
func (i *Image) FeatureLevel(name string) cluster.FeatureLevel {
	return FeatureLevelIn(i.meta.Features, name)
}

// SetFeature returns the record that sets a feature's level. Do not use it for VersionFeature or TransactionFeature.
// ShareFeature and StreamsFeature are stored as the level minus the default level. That value is never positive, so
// older builds see the feature as disabled, while an upgraded cluster gets the default without writing a record.
func SetFeature(name string, level cluster.FeatureLevel) command.Record {
	return command.FeatureSet{Name: name, Level: level - defaultGroupFeatureLevels[name]}
}
