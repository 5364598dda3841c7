package coordruntime

import (
	"strandline/broker/partition"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// BeginVerification returns p with the verification guard that Tx.AppendTransactional requires; see
// partition.Partition. It returns the errors of Do, or the partition's error.
func (r *Runtime) BeginVerification(partition int32, p Producer, addsPartitionToTxn bool) (Producer, error) {
	s, err := (*r.led.Load())[partition], errLeadershipEnded
	if s != nil {
		err = s.checkServing()
	}
	if err != nil {
		return p, r.translateLeadershipEnded(partition, err)
	}
	p.Guard, err = s.rep.p.BeginVerification(producerstate.TxnWrite{
		ProducerID:    p.ID,
		ProducerEpoch: p.Epoch,
		Sequence:      recordbatch.NoSequence,
		Adds:          addsPartitionToTxn,
	})
	return p, err
}

// appendTransactional appends a transactional event's records immediately, in their own batch, so that no other event
// fails if the partition rejects the producer.
func (s *shard) appendTransactional(st partition.LogState, tx *Tx) {
	if s.appendCollectedBatch(st, s.overlay.rollbackPoint()) != nil {
		return
	}
	b := &s.inFlight.batches[len(s.inFlight.batches)-1]
	b.pending = tx.pending
	for i := range b.pending {
		b.pending[i].Offset = b.next - cluster.Offset(len(b.pending)-i)
	}
}

// awaitTxnMarkersInView blocks until the view has applied all transaction markers committed so far, or the shard stops.
// Markers are appended without going through the shard, so the view can briefly lag behind a completed transaction.
func (s *shard) awaitTxnMarkersInView() {
	if len(s.view.pending.publishedTxns()) == 0 ||
		cluster.Offset(s.rep.applied.Load()) >= s.rep.p.LogState().HighWatermark {
		return
	}
	q := &s.queue
	q.Lock()
	if s.checkServing() != nil {
		q.Unlock()
		return
	}
	if q.caughtUp == nil {
		q.caughtUp = make(chan struct{})
	}
	caughtUp := q.caughtUp
	q.Unlock()
	s.wake()
	<-caughtUp
}

// takeCaughtUpChan returns the channel on which awaitTxnMarkersInView waits, or nil. The caller closes it.
func (s *shard) takeCaughtUpChan() (caughtUp chan struct{}) {
	s.queue.Lock()
	defer s.queue.Unlock()
	caughtUp, s.queue.caughtUp = s.queue.caughtUp, nil
	return caughtUp
}

// refreshView applies the log to the view up to the high watermark, and then wakes the readers waiting for that.
func (s *shard) refreshView() (partition.LogState, error) {
	if caughtUp := s.takeCaughtUpChan(); caughtUp != nil {
		defer close(caughtUp)
	}
	st, err := s.checkLeadership()
	if err == nil {
		err = s.applyCommitted(st)
	}
	return st, err
}
