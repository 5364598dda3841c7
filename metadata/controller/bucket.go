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

// withWritePath returns the overrides of a new topic, with the brokers' log.write.path
// among them. That default applies only where write.path=bucket would be accepted.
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

// storedValue returns a value as it is stored. Brokers compare write.path without parsing it.
func storedValue(key, value string) string {
	if key == config.WritePathKey {
		return strings.TrimSpace(value)
	}
	return value
}

func usesBucket(overrides map[string]string) bool {
	return overrides[config.WritePathKey] == config.WritePathBucket
}

// checkMayUseBucket refuses a topic that cannot become a bucket topic. whyNoStore, if set,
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

// switchWritePath returns the records that must follow a topic's new overrides. In a
// cluster, write.path decides the leaders that clients are told, so every leader epoch rises (B8).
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

// raiseLevelForBucketTopics raises the level to image.BucketLevel if the records make a bucket
// topic, or names the nodes that lack that level.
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
