package image

import "strandline/metadata/config"

// Bucket reports whether the topic has write.path=bucket.
func (t *Topic) Bucket() bool { return t.Configs[config.WritePathKey] == config.WritePathBucket }
