package group

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
)

const (
	offsetCommitVersionMax        = 4
	offsetCommitVersionWithExpiry = 1 // the only version that carries ExpireTime

	// offsetTopicIDTag is Apache Kafka's tagged field with the topic id.
	offsetTopicIDTag = 0
	// mirroredOffsetTag is the empty tagged field that marks a mirrored offset. It is far above the tags of Apache Kafka.
	mirroredOffsetTag = 10_000
	// nextEpochTag is the tagged field with NextEpoch, as an int32. Version 1 has no tagged fields, so there the number
	// follows the last field. Earlier releases ignore both.
	nextEpochTag = 10_001
	// fromGrowthTag is the empty tagged field that marks a start offset. Without it, the offset counts as a commit.
	fromGrowthTag = 10_002
	// offsetWithExpiryBytes is the size of the fields of version 1, without the text of the metadata.
	offsetWithExpiryBytes = 28
)

// OffsetKey is the key of the record of a committed offset.
func OffsetKey(group, topic string, partition int32) RecordKey {
	return RecordKey{Type: OffsetCommitRecord, Group: group, Topic: topic, Partition: partition}
}

// offsetRecordBytes is an upper bound on the size of an offset record.
func offsetRecordBytes(group, topic, metadata string) int {
	return 72 + len(group) + len(topic) + len(metadata)
}

// appendOffsetRecord encodes a committed offset's record into buf, and returns the record and the extended buf. It uses
// v4 of Apache Kafka's schema. If ExpireTime is set it uses v1, which lacks the leader epoch and topic id. Times are
// truncated to milliseconds.
func appendOffsetRecord(buf []byte, group, topic string, partition int32, o CommittedOffset) (Record, []byte) {
	v := kmsg.OffsetCommitValue{
		Version:         offsetCommitVersionMax,
		Offset:          int64(o.Offset),
		LeaderEpoch:     int32(o.LeaderEpoch),
		Metadata:        o.Metadata,
		CommitTimestamp: o.CommitTime.UnixMilli(),
	}
	if !o.ExpireTime.IsZero() {
		v.Version, v.ExpireTimestamp = offsetCommitVersionWithExpiry, o.ExpireTime.UnixMilli()
	}
	at := len(buf)
	buf = OffsetKey(group, topic, partition).Append(buf)
	middle := len(buf)
	buf = v.AppendTo(buf)
	if v.Version != offsetCommitVersionWithExpiry {
		buf = appendOffsetTags(buf[:len(buf)-1], o) // in place of the empty list that ends v
	} else if o.NextEpoch > 0 {
		buf = kbin.AppendInt32(buf, int32(o.NextEpoch))
	}
	return Record{Key: buf[at:middle:middle], Value: buf[middle:len(buf):len(buf)]}, buf
}

// appendOffsetTags appends the list of tagged fields. kmsg would allocate a map for each offset.
func appendOffsetTags(buf []byte, o CommittedOffset) []byte {
	countAt := len(buf)
	buf = append(buf, 0)
	beginField := func(tag, bytes uint32) {
		buf[countAt]++
		buf = kbin.AppendUvarint(buf, tag)
		buf = kbin.AppendUvarint(buf, bytes)
	}
	if !o.TopicID.IsZero() {
		beginField(offsetTopicIDTag, uint32(len(o.TopicID)))
		buf = append(buf, o.TopicID[:]...)
	}
	if o.Mirrored {
		beginField(mirroredOffsetTag, 0)
	}
	if o.NextEpoch > 0 {
		beginField(nextEpochTag, 4)
		buf = kbin.AppendInt32(buf, int32(o.NextEpoch))
	}
	if o.FromGrowth {
		beginField(fromGrowthTag, 0)
	}
	return buf
}

// OffsetTombstone deletes a committed offset.
func OffsetTombstone(group, topic string, partition int32) Record {
	return Record{Key: OffsetKey(group, topic, partition).Append(nil)}
}

// ParseOffset reads the value of a committed offset's record, of any version.
// Errors: ErrUnknownRecord, ErrMalformedRecord.
func ParseOffset(value []byte) (CommittedOffset, error) {
	v := kmsg.OffsetCommitValue{LeaderEpoch: int32(cluster.NoLeaderEpoch), ExpireTimestamp: -1}
	if err := parseValue("committed offset", value, offsetCommitVersionMax, v.ReadFrom); err != nil {
		return CommittedOffset{}, err
	}
	o := CommittedOffset{
		Offset:      cluster.Offset(v.Offset),
		LeaderEpoch: cluster.NoLeaderEpoch,
		Metadata:    v.Metadata,
		CommitTime:  time.UnixMilli(v.CommitTimestamp),
		TopicID:     v.TopicID,
	}
	if v.LeaderEpoch >= 0 && v.Version >= 3 {
		o.LeaderEpoch = cluster.LeaderEpoch(v.LeaderEpoch)
	}
	if v.ExpireTimestamp >= 0 && v.Version == offsetCommitVersionWithExpiry {
		o.ExpireTime = time.UnixMilli(v.ExpireTimestamp)
	}
	var nextEpoch []byte
	if v.Version == offsetCommitVersionWithExpiry {
		nextEpoch = value[offsetWithExpiryBytes+len(v.Metadata):]
	}
	v.UnknownTags.Each(func(tag uint32, field []byte) {
		switch tag {
		case mirroredOffsetTag:
			o.Mirrored = true
		case nextEpochTag:
			nextEpoch = field
		case fromGrowthTag:
			o.FromGrowth = true
		}
	})
	if len(nextEpoch) == 4 {
		o.NextEpoch = max(0, cluster.LeaderEpoch(binary.BigEndian.Uint32(nextEpoch)))
	}
	return o, nil
}

// parseValue checks that a record value's version is at most maxVersion, and decodes the value with read.
func parseValue(recordName string, value []byte, maxVersion int16, read func([]byte) error) error {
	b := kbin.Reader{Src: value}
	version := b.Int16()
	if !b.Ok() {
		return fmt.Errorf("%s of %d bytes: %w", recordName, len(value), ErrMalformedRecord)
	}
	if version < 0 || version > maxVersion {
		return fmt.Errorf("%s of version %d: %w", recordName, version, ErrUnknownRecord)
	}
	if err := read(value); err != nil {
		return fmt.Errorf("%s of version %d: %w: %w", recordName, version, ErrMalformedRecord, err)
	}
	return nil
}
