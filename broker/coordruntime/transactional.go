package coordruntime

import (
	"strandline/broker/partition"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// BeginVerification sets the guard that Tx.AppendTransactional needs; see
// partition.Partition. It fails as Do does, or with the partition's error.
func (r *Runtime) BeginVerification(partition int32, p Producer, adds bool) (Producer, error) {
	s, err := (*r.led.Load())[partition], errEnded
	if s != nil {
		err = s.readable()
	}
	if err != nil {
		return p, r.explain(partition, err)
	}
	p.Guard, err = s.rep.p.BeginVerification(producerstate.TxnWrite{
		ProducerID: p.ID, ProducerEpoch: p.Epoch, Sequence: recordbatch.NoSequence, Adds: adds,
	})
	return p, err
}

// appendAlone appends the batch of a transactional event at once. The partition may
// refuse its producer, and that must fail no other event.
func (s *shard) appendAlone(st partition.LogState, tx *Tx) {
	if s.append(st, s.overlay.mark()) != nil {
		return
	}
	b := &s.flight.batches[len(s.flight.batches)-1]
	b.pending = tx.pending
	for i := range b.pending {
		b.pending[i].Offset = b.next - cluster.Offset(len(b.pending)-i)
	}
}

// awaitMarkers returns once the view has the markers that are committed now, or the shard
// has stopped. Markers do not pass through the shard, so a transaction can be complete a
// moment before the view shows it.
func (s *shard) awaitMarkers() {
	if len(s.view.pending.committed()) == 0 || cluster.Offset(s.rep.applied.Load()) >= s.rep.p.LogState().HighWatermark {
		return
	}
	q := &s.queue
	q.Lock()
	if s.readable() != nil {
		q.Unlock()
		return
	}
	if q.absorbed == nil {
		q.absorbed = make(chan struct{})
	}
	absorbed := q.absorbed
	q.Unlock()
	s.poke()
	<-absorbed
}

// takeReaders returns the channel on which awaitMarkers waits, or nil. The caller closes it.
func (s *shard) takeReaders() (absorbed chan struct{}) {
	s.queue.Lock()
	defer s.queue.Unlock()
	absorbed, s.queue.absorbed = s.queue.absorbed, nil
	return absorbed
}

// refresh brings the view up to the high watermark, and then lets readers go on.
func (s *shard) refresh() (partition.LogState, error) {
	if absorbed := s.takeReaders(); absorbed != nil {
		defer close(absorbed)
	}
	st, err := s.led()
	if err == nil {
		err = s.absorb(st)
	}
	return st, err
}
