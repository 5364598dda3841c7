package forward

import (
	"context"
	"sync"

	"strandline/broker/bucket/bundle"
	"strandline/internal/cluster"
	"strandline/internal/peer/ordered"
	"strandline/internal/varint"
)

// leaderInbox serves the produce requests that one broker forwards to this leader. It downloads their records
// concurrently. A request is appended once the earlier requests for its partitions have been downloaded, and the
// earlier requests of the same client connection have been appended.
type leaderInbox struct {
	f        *Forwarder
	ctx      context.Context // ends with the connection from the forwarding broker
	receiver cluster.BrokerID
	route    uint64 // see Origin

	mu      sync.Mutex
	last    map[cluster.TopicPartition]*produceProgress // the latest unanswered produce of each partition
	streams map[uint64]*produceProgress                 // the latest unanswered produce of each client Stream
}

// produceProgress tracks a forwarded produce so that later requests can wait for it. Each channel closes when its step
// is done.
type produceProgress struct {
	session                    Session
	partitions                 []cluster.TopicPartition
	loaded, appended, answered chan struct{}
}

func (f *Forwarder) newInbox(ctx context.Context, receiver cluster.BrokerID, route uint64) *leaderInbox {
	return &leaderInbox{
		f:        f,
		ctx:      ctx,
		receiver: receiver,
		route:    route,
		last:     map[cluster.TopicPartition]*produceProgress{},
		streams:  map[uint64]*produceProgress{},
	}
}

func (l *leaderInbox) serve(in *varint.Reader, reply func(ordered.BodyAppender)) {
	switch in.Byte() {
	case kindAppend:
		p := readForwardedProduce(in)
		if !in.Failed() {
			l.startProduce(p, func(results []Result) { reply(func(b []byte) []byte { return appendResults(b, results) }) })
		}
	case kindPrefetch:
		span := bundle.ReadSpan(in)
		if !in.Failed() {
			l.f.cfg.Bundles.Prefetch(span)
		}
	case kindRecords:
		batches := l.f.unansweredBatches(in.Uint(), l.receiver)
		reply(func(b []byte) []byte { return l.f.appendRecords(b, batches, l.receiver) })
	default:
		in.Fail("an unknown kind of call")
	}
}

// startProduce serves a forwarded produce without blocking. answer gets nil if nothing was appended.
func (l *leaderInbox) startProduce(p *forwardedProduce, answer func([]Result)) {
	t := &produceProgress{loaded: make(chan struct{}), appended: make(chan struct{}), answered: make(chan struct{})}
	p.Origin = Origin{Route: l.route, Connection: p.stream}
	l.mu.Lock()
	defer l.mu.Unlock()
	var before []*produceProgress
	for _, b := range p.Batches {
		if last := l.last[b.TP]; last != nil && last != t {
			before = append(before, last)
		}
		l.last[b.TP], t.partitions = t, append(t.partitions, b.TP)
	}
	inStream := l.streams[p.stream]
	l.streams[p.stream] = t
	if inStream != nil {
		t.session = inStream.session
	} else {
		t.session = l.f.sessions()
	}
	l.f.workers.Go(func() {
		defer l.finishProduce(p.stream, t)
		whole := l.receiver == l.f.cfg.Self || l.download(p) || l.fetchRecordsFromForwarder(p)
		for _, earlier := range before {
			<-earlier.loaded
		}
		close(t.loaded)
		if inStream != nil {
			<-inStream.appended
		}
		await := func() []Result { return nil }
		if whole && l.ctx.Err() == nil {
			await = t.session.Append(l.ctx, l.receiver, p.Write)
		}
		p.Batches = nil
		close(t.appended)
		if inStream != nil {
			<-inStream.answered
		}
		answer(await())
	})
}

func (l *leaderInbox) finishProduce(stream uint64, t *produceProgress) {
	close(t.answered)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.streams[stream] == t {
		delete(l.streams, stream)
	}
	for _, tp := range t.partitions {
		if l.last[tp] == t {
			delete(l.last, tp)
		}
	}
}

// download reads a forwarded produce's records from their bundle in the object store, and reports whether it succeeded.
func (l *leaderInbox) download(p *forwardedProduce) bool {
	for i := range p.Batches {
		b := &p.Batches[i]
		if b.Bundled.Spans == nil {
			continue
		}
		ref, ok := b.Bundled.RefForBroker(l.f.cfg.Self)
		if !ok {
			return false
		}
		var err error
		if b.Records, err = l.f.cfg.Bundles.Read(l.ctx, nil, ref); err != nil {
			return false
		}
	}
	return true
}

// fetchRecordsFromForwarder fetches a forwarded produce's records from the forwarding broker instead of the object
// store.
func (l *leaderInbox) fetchRecordsFromForwarder(p *forwardedProduce) bool {
	got := make(chan [][]byte, 1)
	if l.f.peerStreams.Call(l.ctx, l.receiver,
		func(b []byte) []byte { return varint.Uint(append(b, kindRecords), p.number) }, ordered.Callbacks{
			Fail: func() { got <- nil },
			Reply: func(in *varint.Reader) bool {
				records := make([][]byte, in.Count(1))
				for i := range records {
					records[i] = readBytes(in)
				}
				got <- records
				return true
			},
		}) != nil {
		return false
	}
	var records [][]byte
	select {
	case records = <-got:
	case <-l.ctx.Done():
	}
	if len(records) != len(p.Batches) {
		return false
	}
	for i := range p.Batches {
		if b := &p.Batches[i]; b.Bundled.Spans != nil {
			if b.Records = records[i]; bundle.Checksum(b.Records) != b.Bundled.CRC {
				return false
			}
			l.f.metrics.direct.WithLabelValues(causeGetFailed).Add(float64(len(b.Records)))
		}
	}
	return true
}
