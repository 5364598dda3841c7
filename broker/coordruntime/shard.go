package coordruntime

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"strandline/broker/partition"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/store"
)

// event is a function queued by Do.
type event func(now time.Time, m Machine, tx *Tx)

// Phases of a shard.
const (
	loadingPhase int32 = iota
	servingPhase
	endedPhase
)

// tickIntervalMin is the minimum time between ticks. It prevents a busy loop if a machine's deadline never advances.
const tickIntervalMin = time.Millisecond

// slowLoadThreshold is the load time above which a partition's load is logged. Faster loads are not logged, because a
// broker leads about fifty partitions, most of them empty.
const slowLoadThreshold = time.Second

// retainedBufferBytesMax is the size of the largest buffer that a shard keeps for reuse.
const retainedBufferBytesMax = 256 << 10

// eventsPerRoundMax bounds the events that run between checks of the high watermark.
const eventsPerRoundMax = 512

// shard runs one partition's machine while this broker leads it in one leader epoch. Only
// its goroutine uses the fields, except those marked as shared.
type shard struct {
	r     *Runtime
	rep   *replica
	epoch cluster.LeaderEpoch
	woken *partition.Waiter
	kick  chan struct{} // capacity 1; wakes the shard
	phase atomic.Int32  // shared between goroutines

	queue struct { // shared between goroutines
		sync.Mutex
		events []event
		taken  int // events taken and not yet run
		// caughtUp is closed when the view next reaches the high watermark; nil: no reader waits.
		caughtUp chan struct{}
	}
	db *store.DB // the view's database; shared once the phase is serving

	view      *view
	overlay   *overlay
	reader    liveReader
	machine   Machine
	tx        Tx
	collector batchCollector
	inFlight  inFlightBatches
	todo      []event // events dequeued for running
	ran       int     // how many events of todo have run
	batch     []byte  // reused buffer for the batch to append
	timer     *time.Timer
	ticked    time.Time
	full      bool // Limits.InFlightBytes is reached
}

// inFlightBatches is the batches that are appended and not yet in the view, oldest first.
type inFlightBatches struct {
	batches []inFlightBatch
	bytes   int
}

// inFlightBatch is an appended batch that is not in the view yet. An entry without records holds callbacks that wait
// for the previous batch.
type inFlightBatch struct {
	next      cluster.Offset // the offset after the batch
	bytes     int
	layer     bool // the batch has a layer in the overlay
	callbacks []func(error)
	// pending has the batch's records if it is transactional.
	pending []PendingRecord
}

func newShard(r *Runtime, rep *replica, epoch cluster.LeaderEpoch) *shard {
	s := &shard{
		r:       r,
		rep:     rep,
		epoch:   epoch,
		woken:   partition.NewWaiter(),
		kick:    make(chan struct{}, 1),
		overlay: newOverlay(),
	}
	s.tx.s, s.collector.codec = s, r.cfg.Codec
	s.collector.reset()
	return s
}

func (s *shard) wake() { chans.Signal(s.kick) }

// checkServing returns nil if the shard accepts events and reads, ErrLoading while it loads, and errLeadershipEnded
// once it has stopped. A new shard may replace a stopped one.
func (s *shard) checkServing() error {
	switch s.phase.Load() {
	case servingPhase:
		return nil
	case loadingPhase:
		return ErrLoading
	}
	return errLeadershipEnded
}

func (s *shard) enqueue(e event) error {
	q := &s.queue
	q.Lock()
	defer q.Unlock()
	if err := s.checkServing(); err != nil {
		return err
	}
	if len(q.events)+q.taken >= s.r.cfg.Limits.QueueMax {
		s.r.cfg.LimitHit(LimitQueue)
		return ErrBusy
	}
	q.events = append(q.events, e)
	if len(q.events) == 1 {
		s.wake()
	}
	return nil
}

// run is the shard's goroutine. It returns why the shard stopped.
func (s *shard) run() error {
	p := s.rep.p
	p.AddWaiter(s.woken)
	defer p.RemoveWaiter(s.woken)
	s.timer = time.NewTimer(time.Hour)
	defer s.timer.Stop()
	defer s.phase.Store(endedPhase)
	select {
	case <-s.rep.viewLock: // only one goroutine advances a view (C3)
		defer func() { s.rep.viewLock <- struct{}{} }()
	case <-s.r.closing:
		return ErrClosed
	}
	s.rep.view = nil
	if err := s.load(); err != nil {
		return err
	}
	err := s.serve()
	told := err
	if !errors.Is(err, ErrNotCoordinator) && !errors.Is(err, ErrClosed) {
		told = fmt.Errorf("%w: %w", ErrNotCoordinator, err)
	}
	s.unload(told)
	return err
}

// checkLeadership returns the log's state, or the reason why the shard must stop.
func (s *shard) checkLeadership() (partition.LogState, error) {
	st := s.rep.p.LogState()
	switch {
	case s.r.closed():
		return st, ErrClosed
	case s.rep.unhosted.Load() || !st.Leading || st.LeaderEpoch != s.epoch:
		return st, ErrNotCoordinator
	case s.view != nil && s.r.cfg.Views.db.Load() != s.view.db:
		return st, errViewReplaced
	}
	return st, nil
}

// load brings the view up to the current log end, and then loads the machine.
func (s *shard) load() error {
	began := s.r.cfg.Now()
	st, err := s.checkLeadership()
	if err != nil {
		return err
	}
	if s.view, err = s.r.openView(s.rep); err != nil {
		return err
	}
	from, end := s.view.next, st.LogEndOffset
	for {
		if st, err = s.checkLeadership(); err != nil {
			return err
		}
		more, err := s.catchUp(st)
		if err != nil {
			return err
		}
		if s.view.next >= end {
			break
		}
		if more {
			continue
		}
		select {
		case <-s.woken.C:
		case <-s.kick:
		case <-s.r.closing:
		}
	}
	s.reader = liveReader{view: s.view, overlay: s.overlay, inFlight: &s.inFlight}
	machine := s.r.cfg.NewMachine(s.rep.tp.Partition, s.epoch)
	if err := machine.Load(s.r.cfg.Now(), s.reader); err != nil {
		return fmt.Errorf("loading the coordinator: %w", err)
	}
	s.machine = machine
	s.db = s.view.db
	s.view.buf = nil
	s.phase.Store(servingPhase)
	took := s.r.cfg.Now().Sub(began)
	level := slog.LevelDebug
	if took >= slowLoadThreshold {
		level = slog.LevelInfo
	}
	s.r.cfg.Logger.Log(context.Background(), level, "coordinator loaded",
		"topic", s.r.cfg.Topic, "partition", s.rep.tp.Partition,
		"leader_epoch", s.epoch, "view_from", from, "log_end_offset", end, "took", took)
	return nil
}

// catchUp applies one chunk of the log to the view (see advanceView), within the concurrency limit Limits.Appliers.
func (s *shard) catchUp(st partition.LogState) (more bool, err error) {
	select {
	case s.r.slots <- struct{}{}:
		defer func() {
			<-s.r.slots
			s.r.wakeReplicaWatcher()
		}()
	case <-s.r.closing:
		return false, ErrClosed
	}
	return s.r.advanceView(s.rep, s.view, st)
}

// serve runs events until the shard must stop.
func (s *shard) serve() error {
	for {
		select {
		case <-s.woken.C: // clear the signal: the log's state is read next
		default:
		}
		st, err := s.refreshView()
		if err != nil {
			return err
		}
		if s.runEvents(st) {
			continue
		}
		s.armTimer()
		select {
		case <-s.woken.C:
		case <-s.kick:
		case <-s.timer.C:
		case <-s.r.closing:
		}
	}
}

// applyCommitted applies records below the high watermark to the view and runs their
// callbacks.
func (s *shard) applyCommitted(st partition.LogState) error {
	for s.view.next < st.HighWatermark {
		if s.view.missedTombstones(st) {
			return errViewReplaced
		}
		more, err := s.view.advance(s.rep.p, min(retainedBufferBytesMax, s.r.cfg.Limits.ApplyBytes))
		if err != nil {
			if _, lost := s.checkLeadership(); lost != nil {
				return lost
			}
			return err
		}
		s.completeBatches(nil)
		if !more {
			return nil
		}
	}
	return nil
}

// completeBatches runs the callbacks of the batches that have been applied to the view. If err is not nil, it instead
// fails all in-flight batches with err, and leaves the overlay unchanged.
func (s *shard) completeBatches(err error) {
	n := 0
	for ; n < len(s.inFlight.batches); n++ {
		b := &s.inFlight.batches[n]
		if err == nil && b.next > s.view.next {
			break
		}
		if b.layer && err == nil {
			s.overlay.dropOldestLayer()
		}
		s.inFlight.bytes -= b.bytes
		for _, fn := range b.callbacks {
			fn(err)
		}
	}
	if n > 0 {
		rest := copy(s.inFlight.batches, s.inFlight.batches[n:])
		clear(s.inFlight.batches[rest:])
		s.inFlight.batches = s.inFlight.batches[:rest]
	}
}

// runEvents runs due timers and some queued events, and appends their records. It
// returns false if there was nothing to do.
func (s *shard) runEvents(st partition.LogState) bool {
	s.dequeueEvents()
	if s.inFlight.bytes >= s.r.cfg.Limits.InFlightBytes {
		if !s.full && s.ran < len(s.todo) {
			s.full = true
			s.r.cfg.LimitHit(LimitInFlight)
		}
		return false
	}
	s.full = false
	busy := s.tick(st)
	n := 0
	for ; s.ran < len(s.todo) && n < eventsPerRoundMax && s.inFlight.bytes < s.r.cfg.Limits.InFlightBytes; n++ {
		e := s.todo[s.ran]
		s.todo[s.ran] = nil
		s.ran++
		now := s.r.cfg.Now()
		s.runEvent(st, now, func() { e(now, s.machine, &s.tx) })
	}
	_ = s.appendCollectedBatch(st, s.overlay.rollbackPoint()) // the callbacks have received the error
	if len(s.inFlight.batches) > 0 {
		s.rep.p.FlushAppended() // events that come meanwhile share the next sync
	}
	return busy || n > 0
}

// dequeueEvents dequeues the waiting events, once the previous ones have run.
func (s *shard) dequeueEvents() {
	q := &s.queue
	q.Lock()
	defer q.Unlock()
	if s.ran == len(s.todo) {
		s.todo, q.events = q.events, s.todo[:0]
		s.ran = 0
	}
	q.taken = len(s.todo) - s.ran
}

func (s *shard) tick(st partition.LogState) bool {
	now := s.r.cfg.Now()
	due := s.machine.Deadline()
	if due.IsZero() || due.After(now) || now.Before(s.ticked.Add(tickIntervalMin)) {
		return false
	}
	s.ticked = now
	s.runEvent(st, now, func() { s.machine.Tick(now, &s.tx) })
	return true
}

// armTimer sets the timer to the machine's deadline.
func (s *shard) armTimer() {
	wait := time.Hour
	if due := s.machine.Deadline(); !due.IsZero() {
		wait = max(tickIntervalMin, due.Sub(s.r.cfg.Now()))
	}
	s.timer.Reset(wait)
}

// runEvent runs one event and adds its records to the batch being built. An event's records are never split (C4): if
// they do not fit, the current batch is appended to the log and a new batch is started.
func (s *shard) runEvent(st partition.LogState, now time.Time, run func()) {
	mark := s.overlay.rollbackPoint()
	if s.r.cfg.Timestamp != nil {
		now = s.r.cfg.Timestamp()
	}
	s.tx.reset(now.UnixMilli())
	run()
	tx, limits := &s.tx, s.r.cfg.Limits
	if tx.err == nil && tx.bytes+recordbatch.HeaderBytes > st.MaxMessageBytes {
		tx.err = &TooLargeError{Bytes: tx.bytes, Limit: st.MaxMessageBytes}
	}
	count := s.collector.builder.Count()
	addsRecords := tx.err == nil && len(tx.records) > 0
	otherProducer := tx.producer != s.collector.producer
	overflows := s.collector.bytes+tx.bytes > st.MaxMessageBytes || count+len(tx.records) > limits.BatchRecords
	if addsRecords && count > 0 && (otherProducer || overflows) {
		if err := s.appendCollectedBatch(st, mark); err != nil {
			tx.err = errors.Join(tx.err, err) // the event read records whose append failed
		}
		mark = 0
	}
	if tx.err != nil {
		s.overlay.rollback(mark)
		for _, fn := range tx.callbacks {
			fn(tx.err)
		}
		return
	}
	s.collector.add(tx)
	if s.collector.builder.Count() == 0 {
		s.scheduleCallbacks()
	} else if len(tx.pending) > 0 {
		s.appendTransactional(st, tx)
	}
}

// scheduleCallbacks handles the callbacks of events without records. They wait for earlier
// appends, or run at once if none is in flight.
func (s *shard) scheduleCallbacks() {
	callbacks := s.collector.callbacks
	if len(callbacks) == 0 {
		return
	}
	s.collector.callbacks = nil
	if n := len(s.inFlight.batches); n > 0 {
		last := &s.inFlight.batches[n-1]
		last.callbacks = append(last.callbacks, callbacks...)
		return
	}
	for _, fn := range callbacks {
		fn(nil)
	}
}

// appendCollectedBatch writes the collected batch to the log. overlayRecords is how many of the overlay's records
// belong to that batch.
func (s *shard) appendCollectedBatch(st partition.LogState, overlayRecords int) error {
	if s.collector.builder.Count() == 0 {
		return nil
	}
	s.batch = s.collector.builder.AppendTo(s.batch[:0])
	callbacks := s.collector.callbacks
	size := len(s.batch)
	guard := s.collector.producer.Guard
	s.collector.reset()
	s.overlay.sealLayer(overlayRecords)
	result, _, err := s.rep.p.Append(partition.AppendRequest{
		Records:            s.batch,
		CurrentLeaderEpoch: s.epoch,
		Origin:             partition.FromCoordinator,
		RequiredAcks:       -1,
		FlushLater:         true,
		Guard:              guard,
	})
	if err != nil {
		if _, lost := s.checkLeadership(); lost != nil {
			err = lost
		}
		s.overlay.dropFailedLayer()
		for _, fn := range callbacks {
			fn(err)
		}
		return err
	}
	if cap(s.batch) > retainedBufferBytesMax {
		s.batch = nil
	}
	s.overlay.assignOffsets(result.BaseOffset)
	s.inFlight.batches = append(s.inFlight.batches, inFlightBatch{
		next:      result.LastOffset + 1,
		bytes:     size,
		layer:     true,
		callbacks: callbacks,
	})
	s.inFlight.bytes += size
	return nil
}

// unload stops the machine. Pending callbacks fail, queued events run and fail,
// and the machine answers its waiting requests (C6).
func (s *shard) unload(err error) {
	s.queue.Lock()
	s.phase.Store(endedPhase)
	s.todo, s.queue.events = append(s.todo, s.queue.events...), nil
	s.queue.Unlock()
	if caughtUp := s.takeCaughtUpChan(); caughtUp != nil {
		close(caughtUp)
	}
	s.completeBatches(err)
	for ; s.ran < len(s.todo); s.ran++ { // Tx.QueueEvent may add more
		now := s.r.cfg.Now()
		s.tx.reset(now.UnixMilli())
		s.todo[s.ran](now, s.machine, &s.tx)
		for _, fn := range s.tx.callbacks {
			fn(err)
		}
	}
	s.machine.Unload(err)
	level := slog.LevelInfo
	// a routine stop, which hits dozens of shards at once
	if _, lost := s.checkLeadership(); errors.Is(lost, ErrClosed) || errors.Is(lost, ErrNotCoordinator) {
		level = slog.LevelDebug
	}
	s.r.cfg.Logger.Log(context.Background(), level, "coordinator unloaded",
		"topic", s.r.cfg.Topic, "partition", s.rep.tp.Partition,
		"leader_epoch", s.epoch, "reason", err)
}
