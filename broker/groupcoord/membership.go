package groupcoord

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/broker/group/consumer"
	"strandline/internal/errkind"
)

// recordStringBytesMax is the maximum length of a string in a record, whose length field is an int16.
const recordStringBytesMax = math.MaxInt16

var errEmptyGroupID = errkind.Errorf(group.ErrInvalidRequest, "GroupId can't be empty.")

// checkStringLengths refuses strings that no record can hold.
func checkStringLengths(texts ...string) error {
	for _, t := range texts {
		if len(t) > recordStringBytesMax {
			return errkind.Errorf(group.ErrInvalidRequest,
				"a string in the request takes %d bytes, at most %d are allowed", len(t), recordStringBytesMax)
		}
	}
	return nil
}

// subscriptionBytesMax limits the encoded size of a member's subscribed topic names. A larger record would exceed the
// default max.message.bytes, and rejecting it early avoids delaying the other groups of the offsets partition.
const subscriptionBytesMax = 1 << 20

func checkSubscription(names []string) error {
	bytes := 0
	for _, name := range names {
		bytes += 1 + len(name)
	}
	if bytes > subscriptionBytesMax {
		return errkind.Errorf(group.ErrInvalidRequest,
			"the subscription takes %d bytes, at most %d are allowed", bytes, subscriptionBytesMax)
	}
	return nil
}

func checkGroupID(id string) error {
	if id == "" || len(id) > recordStringBytesMax {
		return group.ErrInvalidGroupID
	}
	return nil
}

// classicProtocolGroup is implemented by the groups that accept members using the classic protocol.
type classicProtocolGroup interface {
	liveGroup
	Join(now time.Time, req group.JoinRequest) group.Effects
	Sync(now time.Time, req group.SyncRequest) group.Effects
	Heartbeat(now time.Time, req group.HeartbeatRequest) group.Effects
	Leave(now time.Time, req group.LeaveRequest) group.Effects
}

var _, _ classicProtocolGroup = classicGroup{}, (*consumerGroup)(nil)

// Join implements broker/api's Groups.
func (g *Groups) Join(ctx context.Context, groupID string, req group.JoinRequest) (group.JoinResponse, error) {
	refused := group.JoinResponse{MemberID: req.MemberID}
	if err := checkGroupID(groupID); err != nil {
		return refused, err
	}
	texts := []string{req.MemberID, req.InstanceID, req.NewMemberID, req.ProtocolType}
	for _, p := range req.Protocols {
		texts = append(texts, p.Name)
	}
	if err := checkStringLengths(texts...); err != nil {
		return refused, err
	}
	r, err := g.runOnGroup(ctx, groupID, 0, func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
		req.Token = token
		s.join(now, tx, groupID, req)
	})
	if r.Join != nil {
		return *r.Join, err
	}
	return refused, err
}

func (s *shard) join(now time.Time, tx *coordruntime.Tx, id string, req group.JoinRequest) {
	e, err := s.findOrLoadGroup(now, id)
	c, takesJoins := groupAs[classicProtocolGroup](e)
	_, isConsumer := groupAs[*consumerGroup](e)
	_, isStreams := groupAs[*streamsGroup](e)
	switch {
	case err != nil:
	case e == nil, (isConsumer || isStreams) && e.group.Idle():
		err = s.createClassicGroupAndJoin(now, tx, id, e, req)
	case takesJoins:
		s.apply(tx, e, c.Join(now, req))
	default:
		err = group.ErrInconsistentProtocol
	}
	if err != nil {
		s.refuse(tx, e, req.Token, err)
	}
}

// createClassicGroupAndJoin creates a classic group for its first join. old is nil, or an empty group that it replaces.
func (s *shard) createClassicGroupAndJoin(
	now time.Time, tx *coordruntime.Tx, id string, old *groupEntry, req group.JoinRequest,
) (err error) {
	if req.MemberID != "" {
		return group.ErrUnknownMember
	}
	c := s.g.newSimpleGroup(now, id)
	joined := c.Join(now, req)
	if c.Idle() {
		// The join was refused. Without the old group's record, its offsets would age from their commits.
		s.replyAfterCommit(tx, joined.Replies[0])
		s.rescheduleOrEvictGroup(old)
		return nil
	}
	var fx group.Effects
	if old != nil {
		if fx, err = old.group.Delete(now); err != nil {
			return err
		}
		s.remove(old)
	}
	fx.Append(joined)
	s.apply(tx, s.insert(id, c), fx)
	return nil
}

// refuse answers a request with an error. e is the request's group, or nil.
func (s *shard) refuse(tx *coordruntime.Tx, e *groupEntry, token group.RequestToken, err error) {
	s.replyAfterCommit(tx, group.Reply{Token: token, Err: err})
	s.rescheduleOrEvictGroup(e)
}

// Sync implements broker/api's Groups.
func (g *Groups) Sync(ctx context.Context, groupID string, req group.SyncRequest) (group.SyncResponse, error) {
	if err := checkGroupID(groupID); err != nil {
		return group.SyncResponse{}, err
	}
	r, err := g.runOnGroup(ctx, groupID, 0, func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
		req.Token = token
		s.runMemberEvent(now, tx, groupID, token, func(c classicProtocolGroup) group.Effects { return c.Sync(now, req) })
	})
	if r.Sync != nil {
		return *r.Sync, err
	}
	return group.SyncResponse{}, err
}

// runMemberEvent runs an event for a client that claims to be a member of the group.
func (s *shard) runMemberEvent(
	now time.Time, tx *coordruntime.Tx, id string, token group.RequestToken, run func(classicProtocolGroup) group.Effects,
) {
	e, err := s.findOrLoadGroup(now, id)
	if c, ok := groupAs[classicProtocolGroup](e); ok && !c.Idle() {
		s.apply(tx, e, run(c))
		return
	}
	s.refuse(tx, e, token, cmp.Or(err, group.ErrUnknownMember))
}

// Heartbeat implements broker/api's Groups.
func (g *Groups) Heartbeat(ctx context.Context, groupID string, req group.HeartbeatRequest) error {
	if err := checkGroupID(groupID); err != nil {
		return err
	}
	_, err := g.runOnGroup(ctx, groupID, g.cfg.Groups.OffsetsCommitTimeout,
		func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
			req.Token = token
			s.runMemberEvent(now, tx, groupID, token, func(c classicProtocolGroup) group.Effects {
				return c.Heartbeat(now, req)
			})
		})
	return err
}

// Leave implements broker/api's Groups.
func (g *Groups) Leave(ctx context.Context, groupID string, req group.LeaveRequest) (group.LeaveResponse, error) {
	if err := checkGroupID(groupID); err != nil {
		return group.LeaveResponse{}, err
	}
	r, err := g.runOnGroup(ctx, groupID, g.cfg.Groups.OffsetsCommitTimeout,
		func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
			req.Token = token
			e, err := s.findOrLoadGroup(now, groupID)
			if c, ok := groupAs[classicProtocolGroup](e); ok {
				s.apply(tx, e, c.Leave(now, req))
				return
			}
			s.refuse(tx, e, token, cmp.Or(err, group.ErrUnknownMember))
		})
	if r.Leave != nil {
		return *r.Leave, err
	}
	return group.LeaveResponse{}, err
}

// ConsumerHeartbeat implements broker/api's Groups.
func (g *Groups) ConsumerHeartbeat(
	ctx context.Context, groupID string, req group.ConsumerHeartbeatRequest,
) (group.ConsumerHeartbeatResponse, error) {
	if strings.TrimSpace(groupID) == "" {
		return group.ConsumerHeartbeatResponse{}, errEmptyGroupID
	}
	if err := checkGroupID(groupID); err != nil {
		return group.ConsumerHeartbeatResponse{}, err
	}
	if err := checkSubscription(req.SubscribedTopics); err != nil {
		return group.ConsumerHeartbeatResponse{}, err
	}
	if err := checkStringLengths(heartbeatStrings(req)...); err != nil {
		return group.ConsumerHeartbeatResponse{}, err
	}
	r, err := g.runOnGroup(ctx, groupID, g.cfg.Groups.OffsetsCommitTimeout,
		func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken) {
			req.Token = token
			s.consumerHeartbeat(now, tx, groupID, req)
		})
	if r.ConsumerHeartbeat != nil {
		return *r.ConsumerHeartbeat, err
	}
	return group.ConsumerHeartbeatResponse{}, err
}

func heartbeatStrings(req group.ConsumerHeartbeatRequest) []string {
	texts := append([]string{req.MemberID, req.InstanceID}, req.SubscribedTopics...)
	for _, t := range []*string{req.RackID, req.SubscribedRegex, req.Assignor} {
		if t != nil {
			texts = append(texts, *t)
		}
	}
	return texts
}

func (s *shard) consumerHeartbeat(now time.Time, tx *coordruntime.Tx, id string, req group.ConsumerHeartbeatRequest) {
	e, err := s.findOrLoadGroup(now, id)
	if err != nil {
		s.replyAfterCommit(tx, group.Reply{Token: req.Token, Err: err})
		return
	}
	isNew := e == nil
	if isNew {
		e = s.insert(id, &consumerGroup{consumer.New(id), s.g})
	}
	switch c := e.group.(type) {
	case *consumerGroup:
		fx := c.Group.Heartbeat(now, c.env(), req)
		if isNew && req.MemberEpoch != group.JoinEpoch && len(fx.Replies) > 0 &&
			errors.Is(fx.Replies[0].Err, group.ErrUnknownMember) {
			fx.Replies[0].Err = groupNotFoundError(id)
		}
		s.apply(tx, e, fx)
	case classicGroup:
		to, fx := consumer.UpgradeFromClassic(now, s.g.consumerGroupEnv(id), c.Group, req)
		if to != nil {
			e.group = &consumerGroup{to, s.g}
		}
		s.apply(tx, e, fx)
	default:
		s.refuse(tx, e, req.Token, wrongGroupTypeError(id, group.Consumer))
	}
}
