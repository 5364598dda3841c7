package groupcoord

import (
	"context"
	"errors"
	"slices"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/internal/peer"
)

const (
	methodCopyOffsets = "groups.mirror"
	// copiedBytesPerCall bounds the records that one call appends, which must fit a batch.
	copiedBytesPerCall = 512 << 10
	// offsetRecordOverhead bounds an offset's record, apart from its group id and metadata.
	offsetRecordOverhead = 384
)

// MirroredOffset is a group's offset at the source of a mirror. The caller caps it at the high watermark in this
// cluster.
type MirroredOffset struct {
	Partition cluster.TopicPartition
	Offset    cluster.Offset
	Metadata  string
}

// copyOffsetsRequest is the request of methodCopyOffsets. Its strings are bytes, because JSON would alter invalid
// UTF-8.
type copyOffsetsRequest struct {
	Group   []byte
	Offsets []copiedOffset
}

type copiedOffset struct {
	Partition cluster.TopicPartition
	Offset    cluster.Offset
	Metadata  []byte
}

// OffsetMirror stores the offsets that mirrors copy, at whichever broker coordinates their group.
type OffsetMirror struct {
	groups      *Groups
	mesh        *peer.Mesh
	createTopic func(context.Context)
}

// NewOffsetMirror returns an OffsetMirror, and serves those of other brokers. createTopic creates Topic unless it
// exists.
func NewOffsetMirror(g *Groups, mesh *peer.Mesh, createTopic func(context.Context)) *OffsetMirror {
	peer.Handle(mesh, methodCopyOffsets, peer.InterBroker,
		func(ctx context.Context, _ peer.Identity, req copyOffsetsRequest) ([]group.MirrorOutcome, error) {
			return g.copyOffsets(ctx, req)
		})
	peer.Handle(mesh, methodShareStarts, peer.InterBroker,
		func(ctx context.Context, _ peer.Identity, groupID []byte) (ShareStarts, error) {
			return g.shareStarts(ctx, string(groupID))
		})
	return &OffsetMirror{g, mesh, createTopic}
}

// Copy stores offsets as group.MirrorTarget allows, and returns the outcome of each. After an error, some may be
// stored.
func (m *OffsetMirror) Copy(
	ctx context.Context, groupID string, offsets []MirroredOffset,
) (outcomes []group.MirrorOutcome, _ error) {
	if len(groupID) > recordStringBytesMax {
		return nil, group.ErrInvalidGroupID
	}
	m.createTopic(ctx)
	for len(offsets) > 0 {
		req := copyOffsetsRequest{Group: []byte(groupID)}
		for size := 0; len(offsets) > 0 && size < copiedBytesPerCall; offsets = offsets[1:] {
			o := offsets[0]
			req.Offsets = append(req.Offsets, copiedOffset{o.Partition, o.Offset, []byte(o.Metadata)})
			size += offsetRecordOverhead + len(groupID) + len(o.Metadata)
		}
		more, err := m.send(ctx, req)
		if err != nil {
			return nil, err
		}
		outcomes = append(outcomes, more...)
	}
	return outcomes, nil
}

func (m *OffsetMirror) send(ctx context.Context, req copyOffsetsRequest) ([]group.MirrorOutcome, error) {
	leader := m.coordinatorOf(string(req.Group))
	switch leader {
	case cluster.NoBroker:
		return nil, group.ErrCoordinatorNotAvailable
	case m.groups.cfg.Node:
		return m.groups.copyOffsets(ctx, req)
	}
	return peer.CallBroker[[]group.MirrorOutcome](ctx, m.mesh, leader, methodCopyOffsets, req)
}

func (m *OffsetMirror) coordinatorOf(groupID string) cluster.BrokerID {
	t, ok := m.groups.cfg.Watch.Image().Topic(Topic)
	if !ok {
		return cluster.NoBroker
	}
	return t.Partitions[cluster.CoordinatorPartition(groupID, int32(len(t.Partitions)))].Leader
}

const methodShareStarts = "groups.shareStarts"

// ShareStarts holds a share group's start offsets, by topic name and partition.
type ShareStarts = map[string]map[int32]int64

// ShareStarts asks a share group's coordinator for the start offsets that the group has.
func (m *OffsetMirror) ShareStarts(ctx context.Context, groupID string) (ShareStarts, error) {
	if _, exists := m.groups.cfg.Watch.Image().Topic(Topic); !exists {
		return ShareStarts{}, nil
	}
	leader := m.coordinatorOf(groupID)
	switch leader {
	case cluster.NoBroker:
		return nil, group.ErrCoordinatorNotAvailable
	case m.groups.cfg.Node:
		return m.groups.shareStarts(ctx, groupID)
	}
	return peer.CallBroker[ShareStarts](ctx, m.mesh, leader, methodShareStarts, []byte(groupID))
}

func (g *Groups) shareStarts(ctx context.Context, groupID string) (ShareStarts, error) {
	queues, err := g.Queues(ctx, groupID)
	if err != nil {
		return nil, err
	}
	starts := ShareStarts{}
	for _, q := range queues {
		t, ok := g.cfg.Watch.Image().TopicByID(q.Topic)
		if !ok || q.Start < 0 {
			continue
		}
		if starts[t.Name] == nil {
			starts[t.Name] = map[int32]int64{}
		}
		starts[t.Name][q.Partition] = int64(q.Start)
	}
	return starts, nil
}

func (g *Groups) copyOffsets(ctx context.Context, req copyOffsetsRequest) ([]group.MirrorOutcome, error) {
	id, outcomes := string(req.Group), slices.Repeat([]group.MirrorOutcome{group.MirrorRefused}, len(req.Offsets))
	_, err := g.runOnGroup(ctx, id, g.cfg.Groups.OffsetsCommitTimeout,
		func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
			var writes []group.CommitPartition
			e, err := s.findOrLoadGroup(now, id)
			if err == nil {
				writes, err = s.selectCopies(now, id, e, req.Offsets, outcomes)
			}
			fx := group.Effects{Replies: []group.Reply{{Token: token, Err: err}}}
			if err == nil {
				fx = g.commitForeignOffsets(now, id, token, writes)
			}
			s.applyOffsets(tx, e, fx)
		})
	if err != nil {
		return nil, err
	}
	return outcomes, nil
}

// selectCopies fills in outcomes, and returns the offsets to write. e is nil for an id that has only offsets.
func (s *shard) selectCopies(
	now time.Time, id string, e *groupEntry, offsets []copiedOffset, outcomes []group.MirrorOutcome,
) (writes []group.CommitPartition, _ error) {
	hasMembers := e != nil && errors.Is(e.group.CheckDelete(), group.ErrNonEmptyGroup)
	pending, err := s.g.pendingOffsets(s.reader, id)
	if err == nil && e != nil && !hasMembers {
		err = e.group.CheckCommit(group.CommitRequest{Generation: -1}) // a share group takes no offsets
	}
	if err != nil {
		return nil, err
	}
	img := s.g.cfg.Watch.Image()
	for i, o := range offsets {
		// A recovery restores a group's own commit only where it finds no offset.
		t, _, ok := img.Partition(o.Partition)
		if !ok || !t.IsMirror() || t.Hold == cluster.HoldOffline || img.Recovering() {
			continue
		}
		p := group.CommitPartition{
			Topic:       t.Name,
			TopicID:     t.ID,
			Partition:   o.Partition.Partition,
			Offset:      o.Offset,
			LeaderEpoch: cluster.NoLeaderEpoch,
			Metadata:    string(o.Metadata),
			Mirrored:    true,
		}
		// As in OffsetDelete, consumers block only the topics that they subscribe to, and other members block all.
		subscribed := hasMembers && (e.group.CheckOffsetDelete() != nil || e.group.Subscribed(t.Name))
		target := group.MirrorTarget{
			Subscribed: subscribed,
			Pending:    pending[group.PartitionName{Topic: p.Topic, Partition: p.Partition}],
		}
		entry, stored, err := s.reader.Get(group.OffsetKey(id, p.Topic, p.Partition).ViewKey())
		if stored {
			target.Stored = new(group.CommittedOffset)
			*target.Stored, err = group.ParseOffset(entry.Value)
		}
		if err != nil {
			return nil, err
		}
		var write bool
		if outcomes[i], write = target.Copy(now, s.g.offsets, p); write {
			writes = append(writes, p)
		}
	}
	return writes, nil
}
