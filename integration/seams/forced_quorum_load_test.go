package seams

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// writer sends raw requests through a client of its own. A kgo.Client that produces, or that goroutines share, waits
// for a mutex during a request, which stops the fake clock of synctest.
type writer struct {
	*disaster
	own  *kgo.Client
	sent int
}

// load writes to each partition of the topics, and in transactions to the first, until stop. A group commits the end
// of "local".
func (d *disaster) load(topics ...string) (stop func()) {
	running, cancel := context.WithCancel(ctx)
	var writers sync.WaitGroup
	repeat := func(write func(ctx context.Context, w *writer, value string)) {
		w := &writer{disaster: d, own: d.connect(d.sim.Address(d.runningBroker()))}
		name := fmt.Sprintf("%x", d.rng.Uint64())
		writers.Go(func() {
			defer w.own.Close()
			for n := 0; running.Err() == nil; n++ {
				attempt, cancel := context.WithTimeout(running, time.Second)
				write(attempt, w, fmt.Sprintf("%s-%0100d", name, n))
				cancel()
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	for _, topic := range topics {
		for partition := range int32(3) {
			repeat(func(ctx context.Context, w *writer, value string) { w.writePlain(ctx, topic, partition, value) })
		}
	}
	repeat(func(ctx context.Context, w *writer, value string) { w.transact(ctx, topics[0], value) })
	return func() {
		cancel()
		writers.Wait()
	}
}

// runningBroker prefers one that is to be lost, because those do not lag.
func (d *disaster) runningBroker() int32 {
	for _, node := range append(d.lost[:len(d.lost):len(d.lost)], d.survivors...) {
		if node >= d.brokers[0] && d.sim.Exited(node) == nil {
			return node
		}
	}
	return d.brokers[0]
}

func (w *writer) writePlain(ctx context.Context, topic string, partition int32, value string) {
	anonymous := producer{InitProducerIDResponse: &kmsg.InitProducerIDResponse{ProducerID: -1, ProducerEpoch: -1}}
	if offset, acked := w.send(ctx, anonymous, topic, partition, value); acked && topic == "local" && partition == 0 {
		offsets := kadm.OffsetsList{{Topic: topic, At: offset + 1, LeaderEpoch: -1}}.Offsets()
		_, _ = kadm.NewClient(w.own).CommitOffsets(ctx, "readers", offsets) // the next one may succeed
	}
}

// transact writes a value to two partitions. It aborts one transaction in three, and each that has failed.
func (w *writer) transact(ctx context.Context, topic, value string) {
	id := "into " + topic
	begin := kmsg.NewPtrInitProducerIDRequest()
	begin.TransactionalID, begin.TransactionTimeoutMillis = &id, 5000
	begun, err := begin.RequestWith(ctx, w.own)
	if refusal(begun, err) != nil {
		return
	}
	commit := true
	for partition := range int32(2) {
		_, acked := w.send(ctx, producer{&id, begun}, topic, partition, value)
		commit = commit && acked
	}
	commit = commit && w.sent%3 != 0
	w.mu.Lock()
	w.aborted[value] = !commit
	w.mu.Unlock()
	end := &kmsg.EndTxnRequest{
		TransactionalID: id,
		ProducerID:      begun.ProducerID,
		ProducerEpoch:   begun.ProducerEpoch,
		Commit:          commit,
	}
	_, _ = w.own.Request(ctx, end) // the outcome may stay unknown
}

// send writes one record to the leader that a voter knows, and notes it if it is acknowledged.
func (w *writer) send(ctx context.Context, p producer, topic string, partition int32, value string) (int64, bool) {
	w.sent++
	meta := w.sim.Metadata(w.lost[0])
	if meta == nil {
		return 0, false
	}
	t, known := meta.Image().Topic(topic)
	if !known {
		return 0, false
	}
	req := produceRequest(p, topic, partition, time.Now(), []kmsg.Record{{Value: []byte(value)}})
	req.TimeoutMillis = 1000
	resp, err := req.RequestWith(ctx, w.own.Broker(int(t.Partitions[partition].Leader)))
	if refusal(resp, err) != nil {
		return 0, false
	}
	offset := resp.Topics[0].Partitions[0].BaseOffset
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acked[place{topic, partition, offset}] = value
	return offset, true
}
