package group

import (
	"time"
)

// MirrorOutcome says what became of an offset that a mirror copied from its source.
type MirrorOutcome int8

// The outcomes of copying an offset.
const (
	MirrorRefused MirrorOutcome = iota // the partition takes no copied offsets now, or the metadata is too long
	MirrorStored                       // the group has this offset
	MirrorMoved                        // the group keeps its offset here, which it has committed or is using
	// the group has no offset here, but its members or an open transaction use the partition
	MirrorBlocked
	// As MirrorMoved, but the copy lies beyond the offset that the group keeps. Release 0.17 takes it for MirrorRefused.
	MirrorOvertaken
)

// mirrorRefreshInterval is the age at which an unchanged copy is written again, so that it does not expire.
const mirrorRefreshInterval = time.Hour

// MirrorTarget is a group's state in a partition for which a mirror has an offset.
type MirrorTarget struct {
	Subscribed bool             // members subscribe to the topic, or might
	Pending    bool             // an open transaction has an offset for the partition
	Stored     *CommittedOffset // nil if there is none
}

// Copy decides whether p is to be written. A copy replaces only an earlier copy. So a rewind at the source is followed,
// and a group that has moved to this cluster is never rewound (mirror M7).
func (t MirrorTarget) Copy(now time.Time, cfg OffsetConfig, p CommitPartition) (outcome MirrorOutcome, write bool) {
	o := t.Stored
	exists := o != nil && o.MatchesTopic(p.TopicID)
	switch {
	case !exists && (t.Subscribed || t.Pending):
		return MirrorBlocked, false
	case t.Subscribed, t.Pending, exists && !o.Mirrored:
		if o.Offset < p.Offset {
			return MirrorOvertaken, false
		}
		return MirrorMoved, false
	case len(p.Metadata) > recordStringBytesMax:
		return MirrorRefused, false
	case !exists || o.Offset != p.Offset || o.Metadata != p.Metadata:
		return MirrorStored, true
	}
	return MirrorStored, cfg.StampAt(now).Sub(o.CommitTime) >= min(mirrorRefreshInterval, cfg.Retention/2)
}
