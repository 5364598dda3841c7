package forward

import (
	"slices"
	"time"

	"strandline/broker/bucket/bundle"
	"strandline/broker/bucket/traffic"
	"strandline/internal/cluster"
	"strandline/internal/peer/ordered"
	"strandline/internal/varint"
)

// batchGroup holds the batches collected for one bundle. Groups are sent to the leaders in order (B4).
type batchGroup struct {
	items  []*pendingBatch // in their order of arrival
	bytes  int             // size of the batches that go into the bundle
	linger *time.Timer
	// ready is true once the group can be sent to the leaders. direct is why it bypasses the object store, or "".
	ready  bool
	direct string
}

// addToGroupLocked adds a write to the open batch group.
func (f *Forwarder) addToGroupLocked(p *PendingWrite, storeWritable bool) {
	l := f.openGroup
	if l == nil {
		l = &batchGroup{}
		l.linger = time.AfterFunc(f.cfg.Settings.Linger, func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			if f.openGroup == l {
				f.sealGroupLocked()
			}
		})
		f.openGroup, f.queue = l, append(f.queue, l)
	}
	p.stream.lastGroup = l
	for i := range p.items {
		it := &p.items[i]
		l.items = append(l.items, it)
		if it.readers != nil {
			l.bytes += len(it.Records)
		}
	}
	if !storeWritable {
		l.direct = causePutFailed
	}
	if !storeWritable || l.bytes == 0 || l.bytes >= f.cfg.Settings.MaxBytes || f.draining.Err() != nil {
		f.sealGroupLocked()
	}
}

// sendWithoutBundleLocked sends a write's records directly to their leaders. To preserve order, the write is queued
// behind earlier writes of the same connection (B4). It returns the number of bytes that bypassed the object store.
func (f *Forwarder) sendWithoutBundleLocked(p *PendingWrite) (bytes int) {
	before := p.stream.lastGroup
	for i := range p.items {
		it := &p.items[i]
		if it.readers != nil {
			bytes, it.readers = bytes+len(it.Records), nil
		}
		if before != nil {
			before.items = append(before.items, it)
		}
	}
	f.metrics.direct.WithLabelValues(causeHeldBack).Add(float64(bytes))
	if before == nil {
		f.sendToLeadersLocked(p)
	}
	return bytes
}

// sealGroupLocked closes the open batch group and starts uploading it as a bundle. The group is sent directly instead
// if it is too small, the store is failing, or the broker is stopping.
func (f *Forwarder) sealGroupLocked() {
	l := f.openGroup
	if l == nil {
		return
	}
	f.openGroup = nil
	l.linger.Stop()
	var (
		parts []bundle.Part
		items []*pendingBatch
	)
	for _, it := range l.items {
		if it.readers != nil && !it.finished {
			parts, items = append(parts, bundle.Part{Records: it.Records, Replicas: it.readers}), append(items, it)
		}
	}
	switch {
	case f.draining.Err() != nil:
		l.direct = causeStopping
	case l.direct != "":
	case len(parts) == 0 || l.bytes < min(f.cfg.Settings.MinBytes, f.cfg.Settings.MaxBytes):
		l.direct = causeSmall
	default:
		f.workers.Go(func() { f.putBundle(l, parts, items) })
		return
	}
	f.markGroupReadyLocked(l)
}

// putBundle uploads a bundle, and then tells all brokers that need it to prefetch it, so that their downloads run in
// parallel.
func (f *Forwarder) putBundle(l *batchGroup, parts []bundle.Part, items []*pendingBatch) {
	written, err := f.cfg.Bundles.Put(f.draining, parts)
	at := make([]bundle.Location, len(parts))
	if err == nil {
		for id, span := range written.Spans {
			if id != f.cfg.Self {
				_ = f.peerStreams.Call(f.ctx, id, func(b []byte) []byte { return span.AppendTo(append(b, kindPrefetch)) },
					ordered.Callbacks{})
			}
		}
		for i, p := range parts {
			// all spans would make each reference grow with the cluster
			spans := make(map[cluster.BrokerID]bundle.Span, len(p.Replicas))
			for _, id := range p.Replicas {
				spans[id] = written.Spans[id]
			}
			at[i] = bundle.Location{
				Spans:    spans,
				Position: written.Positions[i],
				Length:   len(p.Records),
				CRC:      bundle.Checksum(p.Records),
			}
			f.metrics.bundled.Add(float64(len(p.Records)))
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, it := range items {
		it.Bundled = at[i]
	}
	if err != nil && f.draining.Err() != nil {
		l.direct = causeStopping
	} else if err != nil {
		l.direct = causePutFailed
	}
	f.markGroupReadyLocked(l)
}

// markGroupReadyLocked marks a group as ready, and sends the ready groups at the head of the queue.
func (f *Forwarder) markGroupReadyLocked(l *batchGroup) {
	l.ready = true
	for len(f.queue) > 0 && f.queue[0].ready {
		next := f.queue[0]
		f.queue = slices.Delete(f.queue, 0, 1)
		if next.direct != "" {
			f.metrics.direct.WithLabelValues(next.direct).Add(float64(next.bytes))
		}
		for rest := next.items; len(rest) > 0; {
			p := rest[0].of
			f.sendToLeadersLocked(p)
			if p.stream.lastGroup == next {
				p.stream.lastGroup = nil
			}
			rest = rest[len(p.items):]
		}
	}
}

// sendToLeadersLocked sends each leader its part of a write.
func (f *Forwarder) sendToLeadersLocked(p *PendingWrite) {
	// Drop an abandoned or expired write: if this process was paused, the client may have retried on another broker.
	dropped := f.ctx.Err() != nil || (p.stream.ctx.Err() != nil && p.write.Acks != 0) || !time.Now().Before(p.deadline)
	img, byLeader := f.cfg.Image(), map[cluster.BrokerID][]*pendingBatch{}
	for i := range p.items {
		switch it, leader := &p.items[i], leaderFor(img, p.items[i].TP, f.cfg.Self); {
		case it.finished:
		case dropped || leader == cluster.NoBroker || it.wouldOvertakeEarlierBatch(leader),
			it.Order != nil && !it.Order.MaySend():
			it.finishLocked(Result{Err: ErrNoLeader})
		default:
			it.leader, byLeader[leader] = leader, append(byLeader[leader], it)
		}
	}
	for leader, items := range byLeader {
		f.sendLocked(leader, items)
	}
}

// sendLocked sends the batches of one write to their leader. It never retries (B5).
func (f *Forwarder) sendLocked(leader cluster.BrokerID, items []*pendingBatch) {
	p := &forwardedProduce{number: f.numbers.Add(1), stream: items[0].of.stream.number, Write: items[0].of.write}
	for _, it := range items {
		it.produceNumber, p.Batches = p.number, append(p.Batches, it.Batch)
	}
	f.sent[p.number] = items
	// Missing results mean that the leader did not append the batches, or that its response was lost.
	finishLocked := func(results []Result) {
		if len(results) != len(items) {
			results = slices.Repeat([]Result{{Err: ErrNoLeader}}, len(items))
		}
		for i, it := range items {
			it.finishLocked(results[i])
		}
	}
	answer := func(results []Result) {
		f.mu.Lock()
		defer f.mu.Unlock()
		finishLocked(results)
	}
	if leader == f.cfg.Self {
		f.own.startProduce(p, answer)
		return
	}
	count := func(b *Batch, bytes int) { f.cfg.Traffic.CountSentToBroker(traffic.Forward, b.TP.Topic, leader, bytes) }
	if f.peerStreams.Call(f.ctx, leader, func(b []byte) []byte { return p.appendTo(b, count) }, ordered.Callbacks{
		Reply: func(in *varint.Reader) bool { answer(readResults(in)); return true },
		Fail:  func() { answer(nil) },
	}) != nil {
		finishLocked(nil)
	}
}

// appendRecords encodes the records of a forwarded produce for a leader that cannot download their bundle. It encodes
// no records if that produce has already been answered.
func (f *Forwarder) appendRecords(b []byte, records []Batch, leader cluster.BrokerID) []byte {
	b = varint.Uint(b, uint64(len(records)))
	for _, r := range records {
		b = appendBytes(b, r.Records)
		f.cfg.Traffic.CountSentToBroker(traffic.Forward, r.TP.Topic, leader, len(r.Records))
	}
	return b
}

// unansweredBatches returns the batches of the forwarded produce with the given number, if it still awaits leader's
// response.
func (f *Forwarder) unansweredBatches(number uint64, leader cluster.BrokerID) (batches []Batch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, it := range f.sent[number] {
		if it.leader == leader {
			batches = append(batches, it.Batch)
		}
	}
	return batches
}
