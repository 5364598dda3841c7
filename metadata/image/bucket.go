package image

import (
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// BucketLevel is the level of VersionFeature from which brokers forward writes and send
// references to each other. The first bucket topic raises the level.
const BucketLevel cluster.FeatureLevel = 5

// BucketUnsupportedReason says why no topic can have write.path=bucket yet, or "".
func (i *Image) BucketUnsupportedReason() string {
	return i.levelUnsupportedReason("Bucket topics need", BucketLevel)
}

// Bucket reports whether the topic has write.path=bucket.
func (t *Topic) Bucket() bool { return t.Configs[config.WritePathKey] == config.WritePathBucket }
