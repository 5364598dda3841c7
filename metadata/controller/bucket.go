package controller

import (
	"maps"
	"slices"
	"strings"

	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// withWritePath returns a new topic's config overrides, adding write.path from the broker default
// log.write.path. The default is applied only if the topic is allowed to have write.path=bucket.
func (c *Controller) withWritePath(nt request.NewTopic, internal bool) map[string]string {
	overrides := map[string]string{}
	if c.defaults().Bucket && c.checkMayUseBucket(nt.Name, internal, nt.NoTier) == nil {
		overrides[config.WritePathKey] = config.WritePathBucket
	} else if nt.Configs == nil {
		return nil
	}
	maps.Copy(overrides, nt.Configs)
	if value, set := overrides[config.WritePathKey]; set {
		overrides[config.WritePathKey] = storedValue(config.WritePathKey, value)
	}
	return overrides
}

// storedValue normalizes a config value for storage, because brokers compare write.path as a plain string.
func storedValue(key, value string) string {
	if key == config.WritePathKey {
		return strings.TrimSpace(value)
	}
	return value
}

func usesBucket(overrides map[string]string) bool {
	return overrides[config.WritePathKey] == config.WritePathBucket
}

// checkMayUseBucket returns an error if the topic may not have write.path=bucket. whyNoStore, if set,
// says why there is no usable object store.
func (c *Controller) checkMayUseBucket(name string, internal bool, whyNoStore string) error {
	if internal {
		return request.Refuse(request.ErrInvalidConfig, "The internal topic %s cannot have write.path=bucket.", name)
	}
	if why := c.img.BucketUnsupportedReason(); why != "" {
		return request.Refuse(request.ErrInvalidConfig, "%s", why)
	}
	if whyNoStore != "" {
		return request.Refuse(request.ErrInvalidConfig, "write.path cannot be bucket: %s.", whyNoStore)
	}
	return nil
}

// switchWritePath returns the extra records needed when a topic's write.path changes. In a multi-node cluster
// they bump every leader epoch, because write.path affects which leaders are advertised to clients (B8).
func (c *Controller) switchWritePath(t *image.Topic, overrides map[string]string, whyNoStore string) ([]command.Record, error) {
	if usesBucket(overrides) && !t.Bucket() {
		if err := c.checkMayUseBucket(t.Name, t.Internal, whyNoStore); err != nil {
			return nil, err
		}
	}
	if usesBucket(overrides) == t.Bucket() || !c.img.Clustered() {
		return nil, nil
	}
	pack := recordPacker{limits: c.limits}
	for n, p := range t.Partitions {
		pack.add(t.ID, withLeaderEpoch(int32(n), p, p.LeaderEpoch+1))
	}
	return pack.records(), nil
}

// raiseLevelForBucketTopics raises the metadata level to image.BucketLevel if any record sets
// write.path=bucket. If some nodes do not support that level, it returns an error that lists them.
func (c *Controller) raiseLevelForBucketTopics(records []command.Record) error {
	if !slices.ContainsFunc(records, makesBucketTopic) {
		return nil
	}
	if why := c.img.BucketUnsupportedReason(); why != "" {
		return request.Refuse(request.ErrUnsupportedFeatureLevel, "%s", why)
	}
	version, _ := c.img.Transactions()
	return c.raiseLevel(image.BucketLevel, version)
}

func makesBucketTopic(rec command.Record) bool {
	switch rec := rec.(type) {
	case command.TopicCreated:
		return usesBucket(rec.Configs)
	case command.ConfigsChanged:
		return rec.Kind == request.TopicResource &&
			slices.Contains(rec.Changes, command.ConfigChange{Key: config.WritePathKey, Value: config.WritePathBucket})
	}
	return false
}
