package groupcoord

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/internal/errkind"
	"strandline/metadata/image"
)

// offsetKeyBytesPerRequestMax bounds the total size of the names in the offset keys that one request reads or writes.
// That can far exceed the request's size, because each partition's key repeats the group id and topic name.
const offsetKeyBytesPerRequestMax = 16 << 20

// checkOffsetKeyBytes returns an error wrapping tooLargeErr if the partitions' record keys exceed
// offsetKeyBytesPerRequestMax in total.
func checkOffsetKeyBytes[P any](groupID string, partitions []P, topic func(P) string, tooLargeErr error) error {
	bytes := 0
	for _, p := range partitions {
		if bytes += len(groupID) + len(topic(p)); bytes > offsetKeyBytesPerRequestMax {
			return errkind.Errorf(tooLargeErr,
				"the keys of %d partitions take more than %d bytes; name fewer in one request",
				len(partitions), offsetKeyBytesPerRequestMax)
		}
	}
	return nil
}

// Commit implements broker/api's Groups. The group id may be "".
func (g *Groups) Commit(ctx context.Context, groupID string, req group.CommitRequest) (group.CommitResponse, error) {
	if len(groupID) > recordStringBytesMax {
		return group.CommitResponse{}, group.ErrInvalidGroupID
	}
	// The reply cannot carry this: a commit that times out has none, and its repetition would no longer be a reset.
	var reset atomic.Pointer[[]group.OffsetMove]
	r, err := g.runOnGroup(ctx, groupID, g.cfg.Groups.OffsetsCommitTimeout,
		func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
			req.Token = token
			e, fx := s.commit(now, groupID, req)
			if req.Generation < 0 && len(fx.Records) > 0 {
				reset.Store(new(s.offsetsReset(e, groupID, req)))
			}
			s.applyOffsets(tx, e, fx)
		})
	var response group.CommitResponse
	if r.Commit != nil {
		response = *r.Commit
	}
	if moves := reset.Load(); moves != nil {
		response.Reset = *moves
	}
	return response, err
}

// commit validates and encodes a group's offsets. The returned entry is nil for an id that has only offsets.
func (s *shard) commit(now time.Time, id string, req group.CommitRequest) (*groupEntry, group.Effects) {
	req.Partitions = withNextEpochs(s.g.cfg.Watch.Image(), req.Partitions)
	var e *groupEntry
	err := checkOffsetKeyBytes(id, req.Partitions, func(p group.CommitPartition) string { return p.Topic },
		group.ErrInvalidCommitOffsetSize)
	if err == nil {
		e, err = s.findOrLoadGroup(now, id)
	}
	switch {
	case err != nil:
	case e != nil:
		return e, e.group.Commit(now, req)
	case req.Generation >= 0:
		err = s.missingGroupError(id)
	default: // the first commit creates a group that has only offsets
		return nil, s.g.newSimpleGroup(now, id).Commit(now, req)
	}
	return nil, group.Effects{Replies: []group.Reply{{Token: req.Token, Err: err}}}
}

// missingGroupError returns the error for a member's request to a group that has no metadata record: ErrUnknownMember
// if the group id has offsets, and ErrGroupIDNotFound otherwise.
func (s *shard) missingGroupError(id string) error {
	has, err := hasOffsets(s.reader, id)
	switch {
	case err != nil:
		return err
	case has:
		return group.ErrUnknownMember
	}
	return groupNotFoundError(id)
}

// readOffsets is one attempt of FetchOffsets.
func (g *Groups) readOffsets(groupID string, req group.OffsetFetchRequest) (group.OffsetFetchResponse, error) {
	p, err := g.offsetsPartitionFor(groupID)
	err = cmp.Or(err, checkOffsetKeyBytes(groupID, req.Partitions,
		func(p group.FetchPartition) string { return p.Topic }, group.ErrInvalidRequest))
	if err != nil {
		return group.OffsetFetchResponse{}, err
	}
	if offsetsAwaitRestore(g.cfg.Watch.Image(), req) {
		return group.OffsetFetchResponse{}, group.ErrCoordinatorLoading
	}
	var resp group.OffsetFetchResponse
	refused := error(nil)
	err = g.runtime.Read(p, func(r coordruntime.Reader) error {
		if refused = g.checkOffsetFetch(r, groupID, req); refused != nil {
			return nil
		}
		unstable := map[group.PartitionName]bool{}
		if req.RequireStable {
			if unstable, err = g.pendingOffsets(r, groupID); err != nil {
				return err
			}
		}
		if req.All {
			resp.Offsets, err = g.allOffsets(r, groupID, unstable)
		} else {
			resp.Offsets, err = g.requestedOffsets(r, groupID, req.Partitions, unstable)
		}
		return err
	})
	switch {
	case err != nil:
		return group.OffsetFetchResponse{}, toGroupError(err)
	case refused != nil:
		return group.OffsetFetchResponse{}, refused
	}
	return resp, nil
}

// checkOffsetFetch reports whether a member may read its group's offsets.
func (g *Groups) checkOffsetFetch(r coordruntime.Reader, id string, req group.OffsetFetchRequest) error {
	if req.MemberID == "" && req.MemberEpoch < 0 {
		return nil
	}
	for _, k := range groupKinds {
		if k.checkFetch == nil {
			continue
		}
		_, ok, err := k.readGroupMetadataRecord(r, id)
		if err == nil && ok {
			err = k.checkFetch(k, g, r, id, req)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (g *Groups) requestedOffsets(
	r coordruntime.Reader, id string, asked []group.FetchPartition, unstable map[group.PartitionName]bool,
) ([]group.FetchedOffset, error) {
	out := make([]group.FetchedOffset, len(asked))
	for i, p := range asked {
		name := group.PartitionName{Topic: p.Topic, Partition: p.Partition}
		if unstable[name] {
			out[i] = group.NothingCommitted(name, group.ErrUnstableOffset)
			continue
		}
		e, ok, err := r.Get(group.OffsetKey(id, p.Topic, p.Partition).ViewKey())
		if err != nil {
			return nil, err
		}
		out[i] = group.NothingCommitted(name, nil)
		if !ok {
			continue
		}
		o, err := group.ParseOffset(e.Value)
		if err != nil {
			return nil, err
		}
		// Without a topic id in the request, hide an offset of a deleted topic. The next sweep drops it.
		stored := group.StoredOffset{PartitionName: name, CommittedOffset: o}
		if o.MatchesTopic(p.TopicID) && (!p.TopicID.IsZero() || !topicDeleted(g.cfg.Watch.Image(), stored)) {
			out[i] = g.toFetchedOffset(id, stored, true)
		}
	}
	return out, nil
}

func (g *Groups) allOffsets(
	r coordruntime.Reader, id string, unstable map[group.PartitionName]bool,
) ([]group.FetchedOffset, error) {
	img := g.cfg.Watch.Image()
	var out []group.FetchedOffset
	for o, err := range storedOffsets(r.Scan(group.ViewPrefix(group.OffsetKind, id)), unstable) {
		switch {
		case err != nil:
			return nil, err
		case topicDeleted(img, o):
		case o.Pending:
			out = append(out, group.NothingCommitted(o.PartitionName, group.ErrUnstableOffset))
		default:
			out = append(out, g.toFetchedOffset(id, o, false))
		}
	}
	return out, nil
}

// topicDeleted reports whether an offset's topic was deleted, judging by its topic id if
// it has one.
func topicDeleted(img *image.Image, o group.StoredOffset) bool {
	if o.TopicID == (cluster.TopicID{}) {
		return false
	}
	t, ok := img.Topic(o.Topic)
	return !ok || t.ID != o.TopicID
}

// storedOffsets parses offsets of one group.
func storedOffsets(
	entries iter.Seq2[coordruntime.Entry, error], pending map[group.PartitionName]bool,
) iter.Seq2[group.StoredOffset, error] {
	return func(yield func(group.StoredOffset, error) bool) {
		for e, err := range entries {
			o := group.StoredOffset{}
			if err == nil {
				o, err = storedOffset(e)
			}
			o.Pending = pending[o.PartitionName]
			if !yield(o, err) || err != nil {
				return
			}
		}
	}
}

func storedOffset(e coordruntime.Entry) (group.StoredOffset, error) {
	k, err := group.ParseRecordKey(e.Key)
	if err != nil {
		return group.StoredOffset{}, err
	}
	o, err := group.ParseOffset(e.Value)
	return group.StoredOffset{
		PartitionName:   group.PartitionName{Topic: k.Topic, Partition: k.Partition},
		CommittedOffset: o,
	}, err
}

// DeleteOffsets implements broker/api's GroupAdmin.
func (g *Groups) DeleteOffsets(
	ctx context.Context, groupID string, req group.OffsetDeleteRequest,
) (group.OffsetDeleteResponse, error) {
	err := cmp.Or(checkGroupID(groupID), checkOffsetKeyBytes(groupID, req.Partitions,
		func(p group.PartitionName) string { return p.Topic }, group.ErrInvalidRequest))
	if err != nil {
		return group.OffsetDeleteResponse{}, err
	}
	// Otherwise the pass could undo the deletion.
	err = g.commitStartOffsets(ctx, groupID, func(added growth) bool {
		return slices.ContainsFunc(req.Partitions, added.Adds)
	})
	if err != nil {
		return group.OffsetDeleteResponse{}, err
	}
	r, err := g.runOnGroup(ctx, groupID, g.cfg.Groups.OffsetsCommitTimeout,
		func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
			req.Token = token
			if err := s.deleteOffsets(now, tx, groupID, req); err != nil {
				s.replyAfterCommit(tx, group.Reply{Token: token, Err: err})
			}
		})
	if r.Delete != nil {
		return *r.Delete, err
	}
	return group.OffsetDeleteResponse{}, err
}

func (s *shard) deleteOffsets(now time.Time, tx *coordruntime.Tx, id string, req group.OffsetDeleteRequest) error {
	e, err := s.findOrLoadGroup(now, id)
	if err != nil {
		return err
	}
	rules, err := s.offsetRules(now, id, e)
	if err != nil {
		return err
	}
	pending, err := s.g.pendingOffsets(s.reader, id)
	if err != nil {
		return err
	}
	fx, err := group.DeleteOffsets(id, rules, req, func(p group.PartitionName) (bool, error) {
		_, ok, err := s.reader.Get(group.OffsetKey(id, p.Topic, p.Partition).ViewKey())
		return ok || pending[p], err
	})
	if err != nil {
		return err
	}
	s.applyOffsets(tx, e, fx)
	return nil
}

// offsetRules returns the offset rules of e's group. If e is nil, it returns the rules of an empty classic group, or
// ErrGroupIDNotFound if the group id has no offsets either.
func (s *shard) offsetRules(now time.Time, id string, e *groupEntry) (group.OffsetRules, error) {
	if e != nil {
		return e.group, nil
	}
	has, err := hasOffsets(s.reader, id)
	switch {
	case err != nil:
		return nil, err
	case !has:
		return nil, groupNotFoundError(id)
	}
	return s.g.newSimpleGroup(now, id), nil
}

// hasOffsets reports whether a group has offsets, committed or in an open transaction.
func hasOffsets(r coordruntime.Reader, id string) (bool, error) {
	prefix := group.ViewPrefix(group.OffsetKind, id)
	for _, err := range r.Scan(prefix) {
		return err == nil, err
	}
	for _, err := range r.Pending(prefix) {
		return err == nil, err
	}
	return false, nil
}
