package group

import (
	"time"
	"unicode/utf16"

	"strandline/internal/cluster"
)

// OffsetConfig holds the broker's settings for committed offsets.
type OffsetConfig struct {
	// MetadataMax is how long a CommitPartition's Metadata may be, in UTF-16
	// code units as Apache Kafka counts them (offset.metadata.max.bytes).
	MetadataMax int
	// Retention is how long an offset is kept once nothing needs it
	// (offsets.retention.minutes).
	Retention time.Duration
	// Stamp returns the time to store where the retention of offsets counts from it. Nil: the time of the event.
	Stamp func() time.Time
}

// StampAt returns the time to store for an event that the coordinator's own clock dates now.
func (c OffsetConfig) StampAt(now time.Time) time.Time {
	if c.Stamp == nil {
		return now
	}
	return c.Stamp()
}

// OffsetRules decides when a group's offsets may be committed, deleted or expired. Each kind of group implements it.
type OffsetRules interface {
	// CheckCommit reports whether the group accepts the commit now. Errors:
	// ErrCoordinatorNotAvailable, ErrUnknownMember, ErrFencedInstance, ErrIllegalGeneration,
	// ErrStaleMemberEpoch, ErrUnsupportedVersion, ErrRebalanceInProgress.
	CheckCommit(CommitRequest) error
	// CheckOffsetDelete reports whether offsets can be deleted at all. Errors:
	// ErrGroupIDNotFound, ErrNonEmptyGroup.
	CheckOffsetDelete() error
	// CheckDelete reports whether the group can be deleted. Errors: ErrGroupIDNotFound, ErrNonEmptyGroup.
	CheckDelete() error
	// Subscribed reports whether members subscribe to the topic, or might because their subscriptions are unknown.
	Subscribed(topic string) bool
	// OffsetsMayExpire is false while the group cannot tell which topics it will read, as during a rebalance.
	OffsetsMayExpire() bool
}

// MatchesTopic reports whether the offset belongs to the topic with this id. A missing id
// on either side matches.
func (o CommittedOffset) MatchesTopic(topic cluster.TopicID) bool {
	return o.TopicID.IsZero() || topic.IsZero() || o.TopicID == topic
}

// CommitOffsets validates a commit, and returns the reply and the records of the accepted offsets.
func CommitOffsets(now time.Time, cfg OffsetConfig, groupID string, rules OffsetRules, req CommitRequest) Effects {
	if err := rules.CheckCommit(req); err != nil {
		return Effects{Replies: []Reply{{Token: req.Token, Err: err}}}
	}
	stamp := cfg.StampAt(now)
	var expires time.Time
	if req.Retention >= 0 && !req.Transactional {
		expires = stamp.Add(req.Retention)
	}
	fx := Effects{Records: make([]Record, 0, len(req.Partitions))}
	response := &CommitResponse{Partitions: make([]error, len(req.Partitions))}
	size := 0
	for _, p := range req.Partitions {
		size += offsetRecordBytes(groupID, p.Topic, p.Metadata)
	}
	buf := make([]byte, 0, size)
	for i, p := range req.Partitions {
		if exceedsUTF16Length(p.Metadata, cfg.MetadataMax) || len(p.Metadata) > recordStringBytesMax {
			response.Partitions[i] = ErrOffsetMetadataTooLarge
			continue
		}
		var r Record
		r, buf = appendOffsetRecord(buf, groupID, p.Topic, p.Partition, CommittedOffset{
			Offset:      p.Offset,
			LeaderEpoch: p.LeaderEpoch,
			Metadata:    p.Metadata,
			CommitTime:  stamp,
			ExpireTime:  expires,
			TopicID:     p.TopicID,
			Mirrored:    p.Mirrored,
			NextEpoch:   p.NextEpoch,
		})
		fx.Records = append(fx.Records, r)
	}
	fx.Replies = []Reply{{Token: req.Token, Commit: response}}
	return fx
}

// recordStringBytesMax is the maximum length of a string in a record, whose length field is an int16.
const recordStringBytesMax = 1<<15 - 1

// exceedsUTF16Length reports whether s has more than limit UTF-16 code units.
func exceedsUTF16Length(s string, limit int) bool {
	if len(s) <= limit {
		return false
	}
	n := 0
	for _, r := range s {
		n += max(utf16.RuneLen(r), 1)
	}
	return n > limit
}

// DeleteOffsets deletes the requested offsets, except in subscribed topics
// (ErrSubscribedToTopic). A missing offset is no error. hasOffset reports whether a
// partition has one, committed or in an open transaction.
func DeleteOffsets(
	groupID string, rules OffsetRules, req OffsetDeleteRequest, hasOffset func(PartitionName) (bool, error),
) (Effects, error) {
	if err := rules.CheckOffsetDelete(); err != nil {
		return Effects{Replies: []Reply{{Token: req.Token, Err: err}}}, nil
	}
	var fx Effects
	response := &OffsetDeleteResponse{Partitions: make([]error, len(req.Partitions))}
	for i, p := range req.Partitions {
		if rules.Subscribed(p.Topic) {
			response.Partitions[i] = ErrSubscribedToTopic
			continue
		}
		ok, err := hasOffset(p)
		if err != nil {
			return Effects{}, err
		}
		if ok {
			fx.Records = append(fx.Records, OffsetTombstone(groupID, p.Topic, p.Partition))
		}
	}
	fx.Replies = []Reply{{Token: req.Token, Delete: response}}
	return fx, nil
}

// StoredOffset is a committed offset with its topic and partition.
type StoredOffset struct {
	PartitionName
	CommittedOffset
	// Pending: an open transaction has an offset for the partition.
	Pending bool
}

// OffsetExpired reports whether a group no longer needs one of its offsets. The retention counts from the commit or
// from groupChanged, whichever is later.
//
// groupChanged is the timestamp of the group's metadata record, or zero if it has none. Each kind of group writes that
// record when a topic loses its last reader, or else refuses OffsetsMayExpire until it has.
func OffsetExpired(now time.Time, cfg OffsetConfig, rules OffsetRules, groupChanged time.Time, o StoredOffset) bool {
	retention := cfg.Retention
	if !o.ExpireTime.IsZero() {
		retention = o.ExpireTime.Sub(o.CommitTime)
	}
	if now.Sub(o.CommitTime) < retention || now.Sub(groupChanged) < retention {
		return false
	}
	// An offset stays while a transaction has one pending, because the tombstone would drop that too. It also stays while
	// the group subscribes to its topic, or a consumer of a quiet partition would fall back to auto.offset.reset.
	return !o.Pending && !rules.Subscribed(o.Topic) && rules.OffsetsMayExpire()
}
