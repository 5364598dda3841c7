package image

import (
	"maps"
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/varint"
	"strandline/metadata/command"
)

func encodeMeta(m Meta) []byte {
	b := varint.Uint([]byte{entryVersion}, m.Index)
	b = varint.String(b, m.ClusterID)
	b = varint.Int(b, int64(m.Controller))
	b = varint.Int(b, int64(m.ControllerEpoch))
	b = varint.Uint(b, m.Sequence)
	b = varint.Int(b, m.TimeMs)
	b = varint.Int(b, int64(m.NextProducerID))
	b = varint.Uint(b, uint64(len(m.Features)))
	for _, name := range slices.Sorted(maps.Keys(m.Features)) {
		b = varint.Int(varint.String(b, name), int64(m.Features[name]))
	}
	if m.Recovering {
		b[0] = extendedEntryVersion
	}
	return b
}

func readMeta(r *varint.Reader, version byte) Meta {
	m := Meta{
		Index:           r.Uint(),
		ClusterID:       r.String(),
		Controller:      cluster.BrokerID(r.Int32()),
		ControllerEpoch: cluster.ControllerEpoch(r.Int()),
		Sequence:        r.Uint(),
		TimeMs:          r.Int(),
		NextProducerID:  cluster.ProducerID(r.Int()),
		Recovering:      version == extendedEntryVersion,
	}
	for range r.Count(2) {
		if m.Features == nil {
			m.Features = map[string]cluster.FeatureLevel{}
		}
		name := r.String()
		m.Features[name] = cluster.FeatureLevel(r.Int16())
	}
	return m
}

func encodeBroker(b *Broker) []byte {
	v := varint.Int([]byte{entryVersion}, int64(b.Epoch))
	v = append(v, b.Incarnation[:]...)
	v = command.AppendListeners(v, b.Listeners)
	v = varint.String(v, b.Rack)
	v = command.AppendDirs(v, b.LogDirs)
	v = command.AppendDirs(v, b.OfflineDirs)
	v = command.AppendRanges(v, b.Features)
	v = varint.Bool(v, b.Fenced)
	v = varint.Bool(v, b.ShuttingDown)
	v = varint.Bool(v, b.Unclean)
	if len(b.Defaults) == 0 {
		return v
	}
	v[0] = extendedEntryVersion
	return command.AppendStrings(v, b.Defaults)
}

func readBroker(r *varint.Reader, version byte) *Broker {
	b := &Broker{
		Epoch:        cluster.BrokerEpoch(r.Int()),
		Incarnation:  r.ID(),
		Listeners:    command.ReadListeners(r),
		Rack:         r.String(),
		LogDirs:      command.ReadDirs(r),
		OfflineDirs:  command.ReadDirs(r),
		Features:     command.ReadRanges(r),
		Fenced:       r.Bool(),
		ShuttingDown: r.Bool(),
		Unclean:      r.Bool(),
	}
	if version == extendedEntryVersion {
		b.Defaults = command.ReadStrings(r)
	}
	return b
}

func encodePartition(p *Partition) []byte {
	b := varint.Int([]byte{entryVersion}, int64(p.Leader))
	b = varint.Int(b, int64(p.LeaderEpoch))
	b = varint.Int(b, int64(p.PartitionEpoch))
	b = command.AppendBrokers(b, p.Replicas)
	b = command.AppendBrokers(b, p.ISR)
	b = command.AppendBrokers(b, p.ELR)
	b = command.AppendBrokers(b, p.LastKnownELR)
	b = command.AppendDirs(b, p.Dirs)
	if p.MinISR == 0 && len(p.Adding)+len(p.Removing)+len(p.OutOfSync) == 0 {
		return b
	}
	b[0] = extendedEntryVersion
	b = command.AppendBrokers(command.AppendBrokers(b, p.Adding), p.Removing)
	return varint.Int(command.AppendCopies(b, p.OutOfSync), int64(p.MinISR))
}

func readPartition(r *varint.Reader, version byte) *Partition {
	p := &Partition{
		Leader:         cluster.BrokerID(r.Int32()),
		LeaderEpoch:    cluster.LeaderEpoch(r.Int32()),
		PartitionEpoch: cluster.PartitionEpoch(r.Int32()),
		Replicas:       command.ReadBrokers(r),
		ISR:            command.ReadBrokers(r),
		ELR:            command.ReadBrokers(r),
		LastKnownELR:   command.ReadBrokers(r),
		Dirs:           command.ReadDirs(r),
	}
	if version == extendedEntryVersion {
		p.Adding, p.Removing = command.ReadBrokers(r), command.ReadBrokers(r)
		p.OutOfSync, p.MinISR = command.ReadCopies(r), r.Int32()
	}
	return p
}

func encodeTopic(t *Topic, partitionCount int32) []byte {
	return appendTopicBody([]byte{entryVersion}, t, partitionCount)
}

func appendTopicBody(b []byte, t *Topic, partitionCount int32) []byte {
	b = varint.String(b, t.Name)
	b = varint.Int(b, int64(partitionCount))
	b = command.AppendStrings(b, t.Configs)
	b = varint.Bool(b, t.TieredByDefault)
	b = varint.Bool(b, t.Internal)
	b = varint.Int(b, t.CreatedMs)
	if t.Hold == cluster.NoHold {
		return b
	}
	b[0] = extendedEntryVersion
	return append(b, byte(t.Hold))
}

func readTopic(id cluster.TopicID, r *varint.Reader, version byte) (*Topic, int32) {
	t := &Topic{ID: id, Name: r.String()}
	total := r.Int32()
	t.Configs = command.ReadStrings(r)
	t.TieredByDefault = r.Bool()
	t.Internal = r.Bool()
	t.CreatedMs = r.Int()
	if version == extendedEntryVersion {
		t.Hold = cluster.RecoveryHold(r.Byte())
	}
	t.Tiered = isTiered(t)
	return t, total
}

func encodePendingTopic(p *pendingTopic) []byte {
	b := varint.Int([]byte{entryVersion}, int64(p.first))
	b = varint.Bool(b, p.topic != nil)
	if p.topic != nil {
		return appendTopicBody(b, p.topic, p.total)
	}
	return varint.Int(b, int64(p.total))
}
