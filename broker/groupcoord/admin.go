package groupcoord

import (
	"context"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/broker/group/consumer"
	"strandline/broker/quota"
	"strandline/internal/background"
	"strandline/internal/cluster"
)

// offsetTombstonesPerBatchMax and offsetTombstoneBatchBytesMax limit the number and size of offset tombstones written
// at once, so that they fit in one record batch.
const (
	offsetTombstonesPerBatchMax  = 256
	offsetTombstoneBatchBytesMax = 512 << 10
)

// Describe returns the description of a classic group. It implements broker/api's GroupAdmin.
func (g *Groups) Describe(ctx context.Context, groupID string) (group.Description, error) {
	var d group.Description
	_, err := g.runOnGroup(ctx, groupID, g.cfg.Groups.OffsetsCommitTimeout,
		func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
			err := s.describeClassicGroup(now, groupID, &d)
			s.replyAfterCommit(tx, group.Reply{Token: token, Err: err})
		})
	if err != nil {
		return group.Description{}, err
	}
	return d, nil
}

func (s *shard) describeClassicGroup(now time.Time, id string, d *group.Description) error {
	e, err := s.findOrLoadGroup(now, id)
	if err != nil {
		return err
	}
	defer s.rescheduleOrEvictGroup(e)
	if c, ok := groupAs[classicGroup](e); ok {
		*d = c.Describe()
		return nil
	}
	if e != nil {
		return wrongGroupTypeError(id, group.Classic)
	}
	if _, err := s.offsetRules(now, id, nil); err != nil {
		return err
	}
	*d = s.g.newSimpleGroup(now, id).Describe()
	return nil
}

// replyAfterCommit answers a request that appends nothing, once all earlier records are
// committed.
func (s *shard) replyAfterCommit(tx *coordruntime.Tx, r group.Reply) {
	s.appendAndReply(tx, group.Effects{Replies: []group.Reply{r}}, func(error) {})
}

// DescribeConsumer implements broker/api's GroupAdmin.
func (g *Groups) DescribeConsumer(ctx context.Context, groupID string) (consumer.Description, error) {
	return describeGroupOfType(ctx, g, groupID, group.Consumer, func(c *consumerGroup) consumer.Description {
		return c.Describe(c.env())
	})
}

// describeGroupOfType describes a group, which must have the group type typ. Errors: ErrGroupIDNotFound.
func describeGroupOfType[G liveGroup, D any](
	ctx context.Context, g *Groups, id string, typ group.Type, describe func(G) D,
) (none D, _ error) {
	if err := checkGroupID(id); err != nil {
		return none, err
	}
	var d D
	_, err := g.runOnGroup(ctx, id, g.cfg.Groups.OffsetsCommitTimeout,
		func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
			e, err := s.findOrLoadGroup(now, id)
			switch live, ok := groupAs[G](e); {
			case err != nil:
			case e == nil && typ == group.Share: // treat an id with only offsets as the wrong group type
				_, _, err = s.findShareGroup(now, id, false)
			case e == nil:
				err = groupNotFoundError(id)
			case !ok:
				err = wrongGroupTypeError(id, typ)
			default:
				d = describe(live)
			}
			s.rescheduleOrEvictGroup(e)
			s.replyAfterCommit(tx, group.Reply{Token: token, Err: err})
		})
	if err != nil {
		return none, err
	}
	return d, nil
}

// Delete implements broker/api's GroupAdmin. It deletes a group's offsets in batches, and the group itself with the
// last batch. After a failure, the offsets not yet deleted remain.
func (g *Groups) Delete(ctx context.Context, groupID string) error {
	if len(groupID) > recordStringBytesMax {
		return group.ErrInvalidGroupID
	}
	for {
		more := false
		_, err := g.runOnGroup(ctx, groupID, g.cfg.Groups.OffsetsCommitTimeout,
			func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
				var err error
				if more, err = s.deleteGroupStep(now, tx, groupID, token); err != nil {
					s.replyAfterCommit(tx, group.Reply{Token: token, Err: err})
				}
			})
		if err != nil || !more {
			return err
		}
	}
}

// deleteGroupStep deletes one batch of a group's offsets or queues. The last batch also deletes the group.
func (s *shard) deleteGroupStep(
	now time.Time, tx *coordruntime.Tx, id string, token group.RequestToken,
) (more bool, err error) {
	e, err := s.findOrLoadGroup(now, id)
	if err != nil {
		return false, err
	}
	defer s.rescheduleOrEvictGroup(e)
	rules, err := s.offsetRules(now, id, e)
	if err != nil {
		return false, err
	}
	if err := rules.CheckDelete(); err != nil {
		return false, err
	}
	var fx group.Effects
	bytes := 0
	for o, err := range s.partitionsWithOffsets(id) {
		if err != nil {
			return false, err
		}
		if len(fx.Records) == offsetTombstonesPerBatchMax || bytes >= offsetTombstoneBatchBytesMax {
			more = true
			break
		}
		fx.Records = append(fx.Records, group.OffsetTombstone(id, o.Topic, o.Partition))
		bytes += recordBytes(fx.Records[len(fx.Records)-1:])
	}
	if !more {
		if more, err = s.deleteSharePartitionStates(id, func(cluster.TopicID) bool { return true }, &fx); err != nil {
			return false, err
		}
	}
	fx.Replies = []group.Reply{{Token: token}}
	if more || e == nil {
		s.applyOffsets(tx, e, fx)
		return more, nil
	}
	last, err := e.group.Delete(now)
	if err != nil {
		return false, err
	}
	fx.Append(last)
	tx.AfterCommit(func(err error) {
		if err == nil {
			s.g.history.removeGroup(s.partition, id)
		}
	})
	s.apply(tx, e, fx)
	s.remove(e)
	return false, nil
}

// partitionsWithOffsets yields the partitions in which a group has offsets, including those of open
// transactions.
func (s *shard) partitionsWithOffsets(id string) iter.Seq2[group.PartitionName, error] {
	return func(yield func(group.PartitionName, error) bool) {
		pending, err := s.g.pendingOffsets(s.reader, id)
		if err != nil {
			yield(group.PartitionName{}, err)
			return
		}
		for r, err := range s.reader.Scan(group.ViewPrefix(group.OffsetKind, id)) {
			if err != nil {
				yield(group.PartitionName{}, err)
				return
			}
			k, err := group.ParseRecordKey(r.Key)
			name := group.PartitionName{Topic: k.Topic, Partition: k.Partition}
			delete(pending, name)
			if !yield(name, err) || err != nil {
				return
			}
		}
		for name := range pending {
			if !yield(name, nil) {
				return
			}
		}
	}
}

// List implements broker/api's GroupAdmin. Partitions are listed in parallel.
func (g *Groups) List(ctx context.Context, filter group.ListFilter) ([]group.Listing, error) {
	loaded, loading := g.runtime.LedPartitions()
	if len(loading) > 0 {
		return nil, group.ErrCoordinatorLoading
	}
	slices.Sort(loaded)
	lists, errs := make([][]group.Listing, len(loaded)), make([]error, len(loaded))
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(len(loaded), background.Processors()) {
		wg.Go(func() {
			defer quota.FromContext(ctx).MeasureWork().End()
			for i := next.Add(1) - 1; i < int64(len(loaded)); i = next.Add(1) - 1 {
				lists[i], errs[i] = g.listPartition(ctx, loaded[i], filter)
				if errs[i] != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return nil, err
		}
	}
	return slices.Concat(lists...), nil
}

// listPartition lists a partition's groups: those in memory, and then the others from the view.
func (g *Groups) listPartition(ctx context.Context, p int32, filter group.ListFilter) ([]group.Listing, error) {
	var list []group.Listing
	seen := map[string]bool{}
	_, err := g.runOnPartition(ctx, p, g.cfg.Groups.OffsetsCommitTimeout,
		func(s *shard, _ time.Time, tx *coordruntime.Tx, token group.RequestToken) {
			for _, e := range s.groups {
				seen[e.id] = true
				l := e.group.Listing()
				if filter.Topic != "" {
					l.Use = group.UseByMembers(l.State, e.group.Subscribed(filter.Topic))
				}
				if filter.Selects(l) {
					list = append(list, l)
				}
			}
			s.replyAfterCommit(tx, group.Reply{Token: token})
		})
	if err != nil {
		return nil, err
	}
	err = g.runtime.Read(p, func(r coordruntime.Reader) error {
		for l, err := range storedGroups(r, seen) {
			switch {
			case ctx.Err() != nil:
				return ctx.Err()
			case err != nil:
				return err
			case filter.Selects(l):
				list = append(list, l)
			}
		}
		if filter.Topic == "" {
			return nil
		}
		return addUseByOffsets(ctx, r, g.cfg.Watch.Image(), filter.Topic, list)
	})
	if err != nil {
		return nil, toGroupError(err)
	}
	return list, nil
}

// storedGroups yields each group in the view once, with its state reported as Empty. It skips the groups in seen.
func storedGroups(r coordruntime.Reader, seen map[string]bool) iter.Seq2[group.Listing, error] {
	return func(yield func(group.Listing, error) bool) {
		onlyOffsets := groupKind{typ: group.Classic, view: group.OffsetKind, multiRecord: true}
		for _, k := range append(slices.Clip(groupKinds), onlyOffsets) {
			for l, err := range k.list(r) {
				if err == nil && seen[l.GroupID] {
					continue
				}
				seen[l.GroupID] = true
				if !yield(l, err) || err != nil {
					return
				}
			}
		}
	}
}

// storedGroupIDs yields the distinct ids of the groups that have view entries of the given kind, including entries
// written by open transactions.
func storedGroupIDs(r coordruntime.Reader, view group.ViewKind) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		pending := map[string]bool{}
		for p, err := range r.Pending([]byte{byte(view)}) {
			id, _ := group.ViewKeyGroup(p.ViewKey)
			if (err != nil || !pending[id]) && !yield(id, err) {
				return
			}
			pending[id] = true
		}
		for set, err := range r.Sets([]byte{byte(view)}) {
			id := ""
			if err == nil {
				id, _ = group.ViewKeyGroup(set)
			}
			if (err != nil || !pending[id]) && !yield(id, err) {
				return
			}
		}
	}
}
