package groupcoord

import (
	"context"
	"errors"
	"slices"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// Restore commits the given offsets for partitions in which the group has none, or one that yields to them. It does
// so even if the group has members.
func (g *Groups) Restore(ctx context.Context, groupID string, offsets []group.CommitPartition) error {
	r, err := g.runOnGroup(ctx, groupID, g.cfg.Groups.OffsetsCommitTimeout,
		func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
			e, err := s.findOrLoadGroup(now, groupID)
			var missing []group.CommitPartition
			for _, o := range offsets {
				has, readErr := g.hasCurrentOffset(s.reader, groupID, o)
				err = errors.Join(err, readErr)
				if !has {
					missing = append(missing, o)
				}
			}
			if err != nil {
				s.replyAfterCommit(tx, group.Reply{Token: token, Err: err})
				return
			}
			s.applyOffsets(tx, e, g.commitForeignOffsets(now, groupID, token, missing))
		})
	if r.Commit != nil {
		return errors.Join(append(r.Commit.Partitions, err)...)
	}
	return err
}

// hasCurrentOffset reports whether a group has an offset that a restore of o must leave in place.
func (g *Groups) hasCurrentOffset(r coordruntime.Reader, groupID string, o group.CommitPartition) (bool, error) {
	e, found, err := r.Get(group.OffsetKey(groupID, o.Topic, o.Partition).ViewKey())
	if !found || err != nil {
		return false, err
	}
	stored, err := group.ParseOffset(e.Value)
	if err != nil {
		return true, nil // a record that is damaged or has a newer version stays, as in the sweep
	}
	img := g.cfg.Watch.Image()
	t, exists := img.Topic(o.Topic)
	if !exists {
		return true, nil
	}
	cuts := img.Cuts(cluster.TopicPartition{Topic: t.ID, Partition: o.Partition})
	yields := o.Saved != nil && t.ID == o.TopicID && stored.YieldsTo(o.Offset, *o.Saved, cuts)
	return isCurrent(stored, t) && !yields, nil
}

// WouldRestore returns those of the offsets that Restore would commit.
func (g *Groups) WouldRestore(groupID string, offsets []group.CommitPartition) ([]group.CommitPartition, error) {
	p, err := g.offsetsPartitionFor(groupID)
	if err != nil {
		return nil, err
	}
	var taken []group.CommitPartition
	err = g.runtime.Read(p, func(r coordruntime.Reader) error {
		for _, o := range offsets {
			if has, err := g.hasCurrentOffset(r, groupID, o); err != nil {
				return err
			} else if !has {
				taken = append(taken, o)
			}
		}
		return nil
	})
	return taken, toGroupError(err)
}

// isCurrent reports whether a stored offset belongs to t as it is now. Offsets are stored by topic name, and a deleted
// topic's stay until the next sweep. So an undo may find another topic's, or its own from beyond the recovered end.
func isCurrent(o group.CommittedOffset, t *image.Topic) bool {
	precedesRecovery := t.Hold == cluster.HoldOffline && o.CommitTime.UnixMilli() < t.CreatedMs
	return o.MatchesTopic(t.ID) && !precedesRecovery
}

// PartitionsWithProgress returns the partitions in which Restore and RestoreQueues would leave a group as it is.
func (g *Groups) PartitionsWithProgress(ctx context.Context, groupID string) ([]cluster.TopicPartition, error) {
	queues, err := g.Queues(ctx, groupID)
	if err != nil {
		return nil, err
	}
	var partitions []cluster.TopicPartition
	for _, q := range queues {
		partitions = append(partitions, cluster.TopicPartition{Topic: q.Topic, Partition: q.Partition})
	}
	p, err := g.offsetsPartitionFor(groupID)
	if err != nil {
		return nil, err
	}
	err = g.runtime.Read(p, func(r coordruntime.Reader) error {
		img := g.cfg.Watch.Image()
		for o, err := range storedOffsets(r.Scan(group.ViewPrefix(group.OffsetKind, groupID)), nil) {
			if err != nil {
				return err
			}
			if t, exists := img.Topic(o.Topic); exists && isCurrent(o.CommittedOffset, t) {
				partitions = append(partitions, cluster.TopicPartition{Topic: t.ID, Partition: o.Partition})
			}
		}
		return nil
	})
	return partitions, toGroupError(err)
}

// commitForeignOffsets encodes offsets that another cluster has accepted, without asking the group.
func (g *Groups) commitForeignOffsets(
	now time.Time, groupID string, token group.RequestToken, offsets []group.CommitPartition,
) group.Effects {
	cfg := g.offsets
	cfg.MetadataMax = recordStringBytesMax // that cluster may have allowed longer offset metadata
	offsets = withNextEpochs(g.cfg.Watch.Image(), offsets)
	req := group.CommitRequest{Token: token, Generation: -1, Retention: -1, Partitions: offsets}
	return group.CommitOffsets(now, cfg, groupID, g.newSimpleGroup(now, groupID), req)
}

// offsetsAwaitRestore reports whether req asks for offsets that a cluster recovery may still restore. Answering that
// there are none would make the consumer fall back to auto.offset.reset.
func offsetsAwaitRestore(img *image.Image, req group.OffsetFetchRequest) bool {
	return img.Recovering() || slices.ContainsFunc(req.Partitions, func(p group.FetchPartition) bool {
		t, ok := img.Topic(p.Topic)
		return ok && t.Hold == cluster.HoldOffline
	})
}

// EachCommittedOffset calls fn with every committed offset in a partition of Topic, in a stable order.
// Offsets of open transactions and of deleted topics are left out. Each has its topic's id.
func (g *Groups) EachCommittedOffset(partition int32, fn func(groupID string, o group.StoredOffset)) error {
	return g.runtime.Read(partition, func(r coordruntime.Reader) error {
		img := g.cfg.Watch.Image()
		for e, err := range r.Scan([]byte{byte(group.OffsetKind)}) {
			if err != nil {
				return err
			}
			id, _ := group.ViewKeyGroup(e.ViewKey)
			o, err := storedOffset(e)
			// an unreadable offset is not served either
			if t, ok := img.Topic(o.Topic); err == nil && ok && !topicDeleted(img, o) {
				o.TopicID = t.ID
				fn(id, g.afterKnownCuts(img, id, o))
			}
		}
		return nil
	})
}
