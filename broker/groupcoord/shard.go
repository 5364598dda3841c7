package groupcoord

import (
	"errors"
	"fmt"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/internal/errkind"
)

// Limits on the groups handled and the record bytes written by one Tick, whose records must fit in one batch.
const (
	groupsPerTickMax      = 256
	recordBytesPerTickMax = 128 << 10
)

// shard holds the groups of one __consumer_offsets partition that this broker leads.
type shard struct {
	g         *Groups
	partition int32
	reader    coordruntime.Reader
	groups    map[string]*groupEntry
	stored    groupBloomFilter
	timers    timerHeap
	waiting   map[group.RequestToken]*pendingCall
	token     group.RequestToken // the last request token issued
	now       time.Time          // time of the last event
	sweep     sweep

	growthPass growthPass
	// startedThrough has, for groups that got their start offsets ahead of the pass, the number of the last growth.
	startedThrough map[string]int64

	// stateEpoch is the last StateEpoch assigned to a share partition.
	stateEpoch  int64
	leaderEpoch cluster.LeaderEpoch
	// newQueues is true if the next append changes share-partition state in a way that Groups.NewQueues must report.
	newQueues bool
}

func newShard(g *Groups, partition int32) *shard {
	return &shard{
		g:         g,
		partition: partition,
		groups:    map[string]*groupEntry{},
		waiting:   map[group.RequestToken]*pendingCall{},
	}
}

// registerCall records a waiting request and returns its token.
func (s *shard) registerCall(c *pendingCall) group.RequestToken {
	s.token++
	s.waiting[s.token] = c
	return s.token
}

// deliverReply delivers a reply to the request that waits for it (G1).
func (s *shard) deliverReply(r group.Reply) {
	if c := s.waiting[r.Token]; c != nil {
		delete(s.waiting, r.Token)
		c.done <- r
	}
}

// beginEvent records the current time and checks for a requested sweep. It is called before each request or timer
// is handled.
func (s *shard) beginEvent(now time.Time) {
	s.now = now
	s.sweepIfRequested(now)
}

// Load implements coordruntime.Machine. It loads every group that has members into memory (G4).
func (s *shard) Load(now time.Time, r coordruntime.Reader) error {
	s.reader, s.now = r, now
	for _, k := range groupKinds {
		if err := s.loadGroupsOfKind(now, k); err != nil {
			return err
		}
	}
	s.beginSweeping(now)
	// A broker that catches up sees old growths, after which groups may have begun to read. Let those pass first.
	s.g.topics.get()
	s.g.growths.addPartition(s.partition)
	s.g.history.addPartition(now, s.partition)
	return nil
}

func (s *shard) loadGroupsOfKind(now time.Time, kind groupKind) error {
	id, members := "", false
	var records []group.Record
	flush := func() {
		if !members || s.groups[id] != nil {
			return
		}
		if g, err := kind.load(s.g, now, id, records); err != nil {
			s.logLoadFailure(id, err)
		} else if !g.Idle() {
			s.rescheduleOrEvictGroup(s.insert(id, g))
		}
	}
	for r, err := range s.reader.Scan([]byte{byte(kind.view)}) {
		if err != nil {
			return err
		}
		k, err := group.ParseRecordKey(r.Key)
		if err != nil {
			s.logLoadFailure("", err)
			continue
		}
		if len(records) == 0 || k.Group != id {
			flush()
			id = k.Group
			members = false
			records = records[:0]
			s.stored.add(id)
		}
		members = members || k.Type == kind.member
		records = append(records, cloneRecord(r))
	}
	flush()
	return nil
}

// logLoadFailure logs that a group cannot be loaded. Its requests fail with that error;
// other groups are unaffected.
func (s *shard) logLoadFailure(id string, err error) {
	s.g.cfg.Logger.Error("a group cannot be read", "group", id, "partition", s.partition, "error", err)
}

// Deadline implements coordruntime.Machine.
func (s *shard) Deadline() time.Time {
	due := s.timers.earliest()
	for _, at := range [...]time.Time{s.sweep.next, s.growthStepDue()} {
		if !at.IsZero() && (due.IsZero() || at.Before(due)) {
			due = at
		}
	}
	return due
}

// Tick implements coordruntime.Machine.
func (s *shard) Tick(now time.Time, tx *coordruntime.Tx) {
	s.beginEvent(now)
	s.queueGrowthStepIfDue(now, tx)
	bytes, n := 0, 0
	for ; n < groupsPerTickMax && bytes < recordBytesPerTickMax; n++ {
		due := s.timers.earliest()
		if due.IsZero() || due.After(now) {
			break
		}
		e := s.timers[0]
		fx := e.group.Tick(now)
		bytes += recordBytes(fx.Records)
		s.apply(tx, e, fx)
		if s.groups[e.id] == e && e.heapIndex >= 0 && !e.due.After(now) {
			// A timer started by this Tick waits for the next one.
			s.timers.set(e, now.Add(time.Millisecond))
		}
	}
	if n == 0 {
		s.sweepStep(now, tx)
	}
}

func recordBytes(records []group.Record) int {
	n := 0
	for _, r := range records {
		n += len(r.Key) + len(r.Value)
	}
	return n
}

// apply appends a group event's records, and sends its replies once they are committed (G2, G3).
func (s *shard) apply(tx *coordruntime.Tx, e *groupEntry, fx group.Effects) {
	e.group = classicGroupIfDowngraded(e.group)
	s.reportRebalance(tx, e, fx.Causes)
	s.appendAndReply(tx, fx, func(err error) {
		if tooLarge, ok := errors.AsType[*coordruntime.TooLargeError](err); ok {
			s.g.logOversizedGroup(e.id, tooLarge)
		}
		s.reloadAfterFailure(e, err)
	})
	s.rescheduleOrEvictGroup(e)
}

// applyOffsets is like apply for effects that change only offsets, so a failed append does not reload the group.
func (s *shard) applyOffsets(tx *coordruntime.Tx, e *groupEntry, fx group.Effects) {
	s.appendAndReply(tx, fx, func(error) {})
	s.rescheduleOrEvictGroup(e)
}

func (s *shard) appendAndReply(tx *coordruntime.Tx, fx group.Effects, onFailure func(error)) {
	if len(fx.Records) == 0 && len(fx.Replies) == 0 {
		return
	}
	for _, r := range fx.Records {
		tx.Append(coordruntime.Record{Key: r.Key, Value: r.Value})
	}
	s.addGroupsToBloomFilter(fx.Records)
	records := len(fx.Records) > 0
	replies := fx.Replies
	newQueues := s.newQueues
	s.newQueues = false
	tx.AfterCommit(func(err error) {
		if err != nil && records {
			onFailure(err)
		}
		if err == nil && newQueues {
			select {
			case s.g.newQueues <- s.partition:
			default:
			}
		}
		for _, r := range replies {
			if err != nil {
				r = errorReply(r, toGroupError(err))
			}
			s.g.counts.countCommits(r)
			s.deliverReply(r)
		}
	})
}

// errorReply returns a reply to the same request as r that reports err instead.
func errorReply(r group.Reply, err error) group.Reply {
	out := group.Reply{Token: r.Token, Err: err}
	if r.Join != nil {
		out.Join = &group.JoinResponse{MemberID: r.Join.MemberID}
	}
	if r.Commit != nil && errors.Is(err, coordruntime.ErrTooLarge) {
		out.Err = fmt.Errorf("%w: %w", group.ErrInvalidCommitOffsetSize, err)
	}
	return out
}

// reloadAfterFailure drops a group whose records were not appended and loads it again.
func (s *shard) reloadAfterFailure(e *groupEntry, err error) {
	if s.groups[e.id] != e {
		return
	}
	var parked []group.RequestToken
	if c, ok := groupAs[classicGroup](e); ok { // only classic groups keep requests waiting
		parked = c.WaitingRequests()
	}
	s.remove(e)
	for _, token := range parked {
		s.deliverReply(group.Reply{Token: token, Err: toGroupError(err)})
	}
	if errors.Is(err, coordruntime.ErrNotCoordinator) || errors.Is(err, coordruntime.ErrClosed) {
		return // the whole shard is about to unload
	}
	again, lerr := s.loadGroup(s.now, e.id)
	switch {
	case lerr != nil:
		s.logLoadFailure(e.id, lerr)
	case again != nil:
		s.rescheduleOrEvictGroup(s.insert(e.id, again))
	}
}

// Unload implements coordruntime.Machine.
func (s *shard) Unload(err error) {
	for token := range s.waiting {
		s.deliverReply(group.Reply{Token: token, Err: toGroupError(err)})
	}
	for _, e := range s.groups {
		s.remove(e)
	}
	s.g.counts.removeShard(s)
	s.abandonGrowths()
	s.g.history.removePartition(s.partition)
}

// groupNotFoundError returns the error for a missing group.
func groupNotFoundError(id string) error {
	return errkind.Errorf(group.ErrGroupIDNotFound, "Group %s not found.", id)
}

// wrongGroupTypeError returns the error for a group of another kind.
func wrongGroupTypeError(id string, want group.Type) error {
	return errkind.Errorf(group.ErrGroupIDNotFound, "Group %s is not a %s group.", id, want)
}

var _ coordruntime.Machine = (*shard)(nil)
