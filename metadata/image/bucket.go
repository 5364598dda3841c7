package image

import (
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// BucketLevel is the metadata format version needed for topics with write.path=bucket, for which brokers forward writes
// and send object references to each other. The cluster is upgraded to it when a topic first gets that setting.
const BucketLevel cluster.FeatureLevel = 5

// BucketUnsupportedReason says why no topic can have write.path=bucket yet, or "".
func (i *Image) BucketUnsupportedReason() string {
	return i.levelUnsupportedReason("Bucket topics need", BucketLevel)
}

// Bucket reports whether the topic has write.path=bucket.
func (t *Topic) Bucket() bool { return t.Configs[config.WritePathKey] == config.WritePathBucket }
