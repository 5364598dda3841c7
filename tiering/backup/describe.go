package backup

import (
	"maps"
	"slices"

	"strandline/broker/group"
	"strandline/metadata/access"
	"strandline/metadata/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// snapshotOf describes an image. CreatedMs stays 0, so equal images give equal bytes.
func (k *Keeper) snapshotOf(img *image.Image) *Snapshot {
	s := &Snapshot{
		ClusterID: img.ClusterID(), Features: img.Features(), NextProducerID: img.NextProducerID(),
		BrokerConfigs: maps.Clone(img.BrokerConfig(cluster.NoBroker)), GroupConfigs: map[string]map[string]string{},
	}
	maps.DeleteFunc(s.BrokerConfigs, func(name, _ string) bool {
		key, known := config.BrokerKey(name)
		return !known || key.Sensitive()
	})
	for id := range img.ConfiguredGroups() {
		s.GroupConfigs[id] = img.GroupConfig(id)
	}
	for t := range img.Topics() {
		if !t.Internal {
			s.Topics = append(s.Topics, k.topicOf(img, t))
		}
	}
	tables := img.Access()
	if !k.cfg.Broker.BackupCredentials {
		s.UsersLeftOut = tables.Credentials.Len()
		tables.Credentials, tables.Seeded = access.Table[access.Credential]{}, false
	}
	if len(access.Diff(access.Tables{}, tables)) > 0 {
		s.Access = tables.Export()
	}
	return s
}

func (k *Keeper) topicOf(img *image.Image, t *image.Topic) Topic {
	saved := Topic{
		ID: TopicID(t.ID), Name: t.Name, Partitions: int32(len(t.Partitions)), Configs: t.Configs,
		TieredByDefault: t.TieredByDefault, Inherited: map[string]string{},
	}
	for _, p := range t.Partitions {
		saved.Replication, saved.LeaderEpoch = max(saved.Replication, p.Replication()), max(saved.LeaderEpoch, p.LeaderEpoch)
	}
	inherited := InheritedKeys()
	for _, v := range config.DescribeTopic(k.layers(img, t)) {
		if v.Source != config.SourceTopic && !v.Null && slices.Contains(inherited, v.Name) {
			saved.Inherited[v.Name] = v.Value
		}
	}
	return saved
}

// offsetsOf reads a partition of the offsets topic. CreatedMs stays 0.
func (k *Keeper) offsetsOf(partition int32) (*Offsets, error) {
	all := &Offsets{}
	return all, k.cfg.Committed(partition, func(id string, o group.StoredOffset) {
		if n := len(all.Groups); n == 0 || all.Groups[n-1].ID != id {
			all.Groups = append(all.Groups, Group{ID: id})
		}
		g := &all.Groups[len(all.Groups)-1]
		g.Offsets = append(g.Offsets, Offset{Topic: TopicID(o.TopicID), Partition: o.Partition, Offset: o.Offset, Metadata: o.Metadata})
	})
}
