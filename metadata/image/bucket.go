package image

import (
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// BucketLevel is the metadata level that topics with write.path=bucket need: from it on, brokers forward writes
// and send object references to each other. The first such topic raises the cluster to this level.
const BucketLevel cluster.FeatureLevel = 5

// BucketUnsupportedReason says why no topic can have write.path=bucket yet, or "".
func (i *Image) BucketUnsupportedReason() string {
	return i.levelUnsupportedReason("Bucket topics need", BucketLevel)
}

// Bucket reports whether the topic has write.path=bucket.
func (t *Topic) Bucket() bool { return t.Configs[config.WritePathKey] == config.WritePathBucket }
