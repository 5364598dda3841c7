package copier

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"strandline/table/columns"
	"strandline/table/rules"
	"strandline/table/source"
	"strandline/table/warehouse"
)

// session is one uninterrupted run of copying, which opens the table and reads the topic from the table's stored
// offsets.
type session struct {
	*Copier
	table  *warehouse.Table
	mode   rules.Mode
	reader *source.Reader
	// first is the topic's state when the session began. The initial copy runs up to its end offsets.
	first        rules.TopicState
	firstCleanup rules.Cleanup
	caughtUp     bool
	hadRead      []bool // by partition: whether the table may have had rows before this session
	// ends are the topic's end offsets at the Unix time endsMs. Once they are reached, all records up to that time are
	// copied.
	ends   []int64
	endsMs int64

	pending  pendingCommit
	heldKeys int64 // this table's part of the KeyPool
	shapes   columns.ShapeCache
	events   columns.Events
	plain    PlainSchema
	// placeholder is the connector's unavailable.value.placeholder, or "" if that is unknown.
	placeholder string

	committed     time.Time
	nextExpiry    time.Time
	stalled       time.Duration // time spent fetching without getting records that the topic has
	published     rules.Position
	usesRegistry  bool
	warnedOfHoles bool
}

func (c *Copier) runSession(ctx context.Context) (err error) {
	s := &session{Copier: c, table: c.Warehouse.Table(c.topic.Name), shapes: columns.ShapeCache{}}
	defer s.table.Close()
	defer s.holdKeys(0)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if c.DryRun {
		return s.rehearseRepair(ctx)
	}
	if err := s.open(ctx); err != nil {
		return err
	}
	defer func() {
		c.goal = cmp.Or(c.goal, &s.first)
		if !errors.Is(err, errOtherWriterCommitted) {
			c.goal = nil
		}
	}()
	s.reader = c.topic.NewReader(s.pending.from)
	defer s.reader.Close()
	if err = s.prepare(ctx); err == nil && !s.goalReached() {
		err = s.copyRecords(ctx)
	}
	if gaps, found := errors.AsType[rules.Gaps](err); found {
		return s.handleGaps(ctx, gaps)
	}
	return err
}

// prepare does what comes before the first record. A repair needs the right registry, and mends new partitions.
func (s *session) prepare(ctx context.Context) error {
	if err := s.checkRegistry(); err != nil {
		return err
	}
	if err := s.adoptColumns(ctx); err != nil {
		return err
	}
	if err := s.beginRepair(ctx); err != nil {
		return err
	}
	if s.first.TopicID != s.pending.from.TopicID {
		return s.pending.from.Gaps(s.first)
	}
	return s.checkPartitions(len(s.first.Starts))
}

// goalReached reports whether another writer has done all that ExitAtEnd waits for. Without that exit, this one might
// lose every commit forever.
func (s *session) goalReached() bool {
	stored := s.pending.from
	return s.ExitAtEnd && s.goal != nil && s.goal.TopicID == stored.TopicID && stored.Lag(s.goal.Ends) == 0 &&
		!stored.Source.Repair.Pending
}

func (s *session) copyRecords(ctx context.Context) error {
	for s.signal.Err() == nil {
		if err := s.read(ctx); err != nil {
			return err
		}
		lag := s.pending.to.Lag(s.first.Ends)
		arrived := !s.caughtUp && lag == 0 && s.reader.PositionVerified()
		s.caughtUp = s.caughtUp || arrived
		if arrived || s.full() || time.Since(s.committed) >= s.Interval {
			if err := s.commitAndMaintain(ctx); err != nil {
				return err
			}
		} else if err := s.expireBetweenCommits(ctx); err != nil {
			return err
		}
		s.Stats.Remaining.Store(lag)
		if arrived && s.ExitAtEnd {
			return nil
		}
	}
	if err := s.commit(ctx); err != nil {
		return err
	}
	return errInterrupted
}

func (s *session) commitAndMaintain(ctx context.Context) error {
	if err := s.commit(ctx); err != nil {
		return err
	}
	if err := s.checkPartitions(len(s.first.Starts)); err != nil { // the commit may have found a moved key
		return err
	}
	if s.caughtUp {
		if err := s.finishRepair(ctx); err != nil {
			return err
		}
		if err := s.optionally(ctx, stepMaintain, s.Flags.Timeout, s.table.ClearStopReason); err != nil {
			return err
		}
	}
	return s.maintain(ctx)
}

func (s *session) readTopicState() error {
	return s.retryStep(stepRead, func() (err error) {
		if s.first, err = s.topic.State(s.signal); err == nil {
			s.firstCleanup, err = s.cleanupPolicy(s.signal)
		}
		return err
	})
}

func (s *session) open(ctx context.Context) error {
	if err := s.readTopicState(); err != nil {
		return err
	}
	if err := s.retryStep(stepWrite, func() error { return s.openTable(ctx) }); err != nil {
		return err
	}
	if !s.started {
		s.log.Info("copying the topic", "table", s.table.Location(), "lag", s.table.Position().Lag(s.first.Ends))
	}
	s.started, s.committed = true, time.Now()
	s.pending, s.usesRegistry = newPendingCommit(s.table.Position()), s.table.UsesRegistry()
	s.mode = s.table.Mode()
	// After a gap, a latest-value table has only rows from before the log's start, whose tombstones it cannot get.
	hasGaps := s.table.Gaps() != nil && !s.mode.KeepsLatest()
	for _, epoch := range s.pending.from.Epochs {
		s.hadRead = append(s.hadRead, epoch != rules.NoEpoch || hasGaps)
	}
	if !slices.Contains(s.hadRead, true) {
		s.pending.to.CompleteMs = time.Now().UnixMilli() // an empty table needs no earlier tombstone
		s.pending.to.TombstoneMs = 0
	}
	s.Stats.KeepsLatest.Store(s.mode.KeepsLatest())
	s.Stats.Location.Store(new(s.table.Location()))
	s.Stats.lag.Store(s.pending.from.Lag(s.first.Ends))
	s.Stats.recordCost(s.table.LastCommitCost())
	if err := s.warnIfValuesStay(ctx); err != nil {
		return err
	}
	if err := s.backfillColumnLabels(ctx); err != nil {
		return err
	}
	if s.PartitionColumn != "" {
		if err := s.extendColumns(ctx, nil, false); err != nil {
			return err
		}
		s.PartitionColumn = ""
	}
	s.events.ConnectDecimals = s.table.HasConnectDecimals()
	if err := s.storePlaceholder(ctx); err != nil {
		return err
	}
	return s.storePlainSchema(ctx)
}

// openTable loads the table, after any commits that must come before its first records.
func (s *session) openTable(ctx context.Context) error {
	for created := false; ; {
		err := s.table.Load(ctx)
		gaps, rolledBack := errors.AsType[rules.Gaps](err)
		if err == nil || rolledBack {
			if refusal := s.request().Check(s.table.Mode(), s.firstCleanup); refusal != nil {
				return refusal
			}
		}
		switch {
		case errors.Is(err, warehouse.ErrNoTable) && !created:
			created = true
			err = s.createTable(ctx)
		case rolledBack && !s.AcceptGap:
			return gaps.Stop(s.table.Mode())
		case rolledBack:
			err = s.acceptRollback(ctx, gaps)
		case err == nil:
			files, err := s.table.RepairBounds(ctx)
			if err != nil || files == 0 {
				return err
			}
			const message = "mended the table's manifests: an earlier release wrote bounds with which filters could miss rows, and DELETE could drop others"
			s.log.Warn(message, "files", files)
		}
		if err != nil {
			return err
		}
	}
}

func (s *session) createTable(ctx context.Context) error {
	mode := s.Warehouse.Mode
	if !s.DropBefore.IsZero() && mode != rules.Debezium {
		return refuseRepair("the table does not exist; check --warehouse and --table, or give --debezium to create it")
	}
	if err := s.request().Check(mode, s.firstCleanup); err != nil {
		return err
	}
	position, gaps := rules.FirstPosition(mode, s.first)
	if gaps != nil {
		s.log.Warn("the new table lacks each key whose records were all deleted before the log's start",
			"partitions", len(gaps), "first_gap", gaps[0].String())
	}
	return s.table.Create(ctx, position, gaps...)
}

func (s *session) request() rules.Request {
	return rules.Request{Mode: s.Warehouse.Mode, KeepHistory: s.KeepHistory, Retention: s.Warehouse.Retention > 0}
}

// watchesTombstones reports whether the table may be that of a compacted topic.
func (s *session) watchesTombstones() bool { return s.KeepHistory || s.mode.KeepsLatest() }

// cleanupPolicy returns the topic's cleanup settings. With KeepHistory, the right to describe them is optional.
func (s *session) cleanupPolicy(ctx context.Context) (rules.Cleanup, error) {
	cleanup, err := s.topic.Cleanup(ctx)
	if s.KeepHistory {
		return cleanup, nil
	}
	return cleanup, err
}

// checkCleanupPolicy rejects a topic that has become compacted, unless the table watches tombstones. It then records
// the cleanup settings in the position.
func (s *session) checkCleanupPolicy(ctx context.Context) error {
	cleanup, err := s.cleanupPolicy(ctx)
	if s.watchesTombstones() {
		s.pending.to = s.pending.to.WithCleanup(cleanup, s.pending.from)
	}
	return cmp.Or(s.request().Check(s.mode, cleanup), err)
}

// read adds the next chunk of fetched records, if any, to the pending commit.
func (s *session) read(ctx context.Context) error {
	began := time.Now()
	var chunk *source.Chunk
	err := s.attemptWithTimeout(stepRead, func() (err error) { chunk, err = s.reader.Next(s.signal); return err })
	if errors.As(err, new(rules.Gaps)) || errors.Is(err, errStepTimedOut) {
		return err
	}
	ends, endsMs := s.reader.Ends()
	if err := s.checkPartitions(len(ends)); err != nil {
		return err
	}
	s.recordEndOffsets(ends, endsMs)
	if s.reader.PositionVerified() {
		s.Stats.lag.Store(s.pending.from.Lag(ends))
	}
	trouble := cmp.Or(err, s.reader.PartitionError())
	switch s.stalled += time.Since(began); {
	case chunk != nil:
		if err := s.addChunk(ctx, chunk); err != nil {
			return err
		}
		s.recordEndOffsets(ends, endsMs)
		s.stalled = 0
		s.trackWaiting(stepRead, began, trouble) // other partitions make progress, so --timeout does not apply
		return nil
	case s.caughtUp && s.pending.to.Lag(ends) == 0:
		s.stalled = 0
	case trouble != nil:
		s.stalled = 0
	case s.stalled > s.Flags.Timeout:
		began, trouble = time.Now().Add(-s.stalled), errNoRecords
	}
	if fatal := s.recordAttempt(stepRead, began, trouble); fatal != nil && !errors.Is(fatal, errInterrupted) {
		return cmp.Or(s.commit(ctx), fatal)
	}
	if err != nil && s.waits[stepRead] != nil {
		s.pause(stepRead)
	}
	return nil
}

// recordEndOffsets remembers the topic's end offsets at time millis. Once they are reached, Position.CompleteMs
// advances to that time, even if the writer never fully catches up.
func (s *session) recordEndOffsets(endOffsets []int64, millis int64) {
	to := &s.pending.to
	for i := 0; i < 2 && to.Lag(s.ends) == 0; i++ { // the new ends may be reached too
		to.CompleteMs = max(to.CompleteMs, s.endsMs)
		s.ends = endOffsets
		s.endsMs = millis
	}
}

// publishPosition copies the position to the consumer group. It returns only errStepTimedOut; the next commit retries
// other failures.
func (s *session) publishPosition(ctx context.Context) error {
	if position := s.pending.from; !s.published.Equal(position) && s.waits[stepRead] == nil &&
		s.reader.PositionVerified() {
		ctx, cancel := context.WithTimeout(ctx, optionalRequestTimeout)
		defer cancel()
		began, err := time.Now(), s.attemptWithTimeout(stepPublishPosition, func() error {
			shared, err := s.topic.PublishPosition(ctx, s.GroupSuffix, s.table.Location(), position)
			if shared {
				s.log.Warn(
					"another table of this topic has used the same group, which shows only the lag of the last to commit; if both still run, give one a --group-suffix",
				)
			}
			return err
		})
		if errors.Is(err, errStepTimedOut) {
			return err
		}
		if s.trackWaiting(stepPublishPosition, began, err) == nil {
			s.published = position
		}
	}
	return nil
}

// Between the commits of a latest-value table, the writer looks this often for snapshots to expire. That needs no
// request unless one is due.
const (
	expiryCheckInterval = time.Second
	expiryRetryInterval = time.Minute
)

// expireBetweenCommits keeps replaced values from staying in the store until the end of a long interval.
func (s *session) expireBetweenCommits(ctx context.Context) error {
	now := time.Now()
	if !s.mode.KeepsLatest() || now.Before(s.nextExpiry) {
		return nil
	}
	s.nextExpiry = now.Add(expiryCheckInterval)
	if !s.table.ExpiryDue(now) {
		return nil
	}
	return s.attemptExpiry(ctx, func(ctx context.Context, now time.Time) error {
		// Since the last load, another engine may have tagged a snapshot, or changed what the table keeps.
		if err := s.table.Load(ctx); err != nil {
			return err
		}
		return s.table.Expire(ctx, now)
	})
}

// attemptExpiry calls expire once. A returned error ends the session.
func (s *session) attemptExpiry(ctx context.Context, expire func(context.Context, time.Time) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.signal, cancel)()
	began, err := time.Now(), s.attemptWithTimeout(stepExpire, func() error { return expire(ctx, time.Now()) })
	if errors.Is(err, errStepTimedOut) {
		return err
	}
	if errors.As(err, new(rules.Gaps)) {
		return errOtherWriterCommitted
	}
	if ctx.Err() == nil && !errors.Is(err, warehouse.ErrConflict) {
		s.trackWaiting(stepExpire, began, err)
	}
	if err != nil {
		s.nextExpiry = time.Now().Add(expiryRetryInterval)
	}
	return nil
}

// maintain runs table maintenance for about one interval, or to completion before an ExitAtEnd
// exit. A failed step is retried after the next commit. A returned error ends the session.
func (s *session) maintain(ctx context.Context) error {
	if err := s.attemptExpiry(ctx, s.table.Expire); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.signal, cancel)()
	began := time.Now()
	for conflicts := 0; conflicts < 3 &&
		((s.caughtUp && s.ExitAtEnd) || time.Since(began) < max(s.Interval, time.Second)); {
		var tidy bool
		err := s.attemptWithTimeout(stepMaintain, func() (err error) {
			if tidy, err = s.table.Maintain(ctx); errors.Is(err, warehouse.ErrConflict) {
				conflicts, err = conflicts+1, nil
			}
			if !tidy {
				err = cmp.Or(err, s.table.Load(ctx))
			}
			return err
		})
		if errors.Is(err, errStepTimedOut) {
			return err
		}
		if ctx.Err() != nil || s.trackWaiting(stepMaintain, began, err) != nil || tidy {
			break
		}
	}
	s.warnOfBlockedRetention(time.Now())
	return nil
}

// warnOfBlockedRetention warns once an hour while another engine's partitioning keeps expired rows in the table.
func (s *session) warnOfBlockedRetention(now time.Time) {
	files := s.table.FilesBeyondRetention(now)
	if files == 0 || now.Sub(s.warnedOfRetention) < time.Hour {
		return
	}
	s.warnedOfRetention = now
	s.log.Warn("--retention cannot drop old rows from files that another engine has partitioned in its own way; "+
		"delete those rows with that engine, or rewrite the files partitioned only by the day of "+columns.Timestamp,
		"files", files)
}
