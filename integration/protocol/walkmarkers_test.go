package protocol

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
	"strandline/internal/cluster"
)

type wireMarker = kmsg.WriteTxnMarkersRequestMarker

func markerRequest(topic string, partition int32, m wireMarker) *kmsg.WriteTxnMarkersRequest {
	m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{partition}}}
	return &kmsg.WriteTxnMarkersRequest{Version: 2, Markers: []wireMarker{m}}
}

// secondMarker follows a marker with producer epoch 3 and coordinator epoch 5.
func secondMarker(partition int32, producerEpoch int16, coordinatorEpoch int32) func(*world, int16) kmsg.Request {
	return func(w *world, _ int16) kmsg.Request {
		name, _ := w.topic()
		w.c.Call(markerRequest(name, 1, wireMarker{ProducerID: 77, ProducerEpoch: 3, CoordinatorEpoch: 5}))
		return markerRequest(name, partition, wireMarker{
			ProducerID:         77,
			ProducerEpoch:      producerEpoch,
			CoordinatorEpoch:   coordinatorEpoch,
			Committed:          true,
			TransactionVersion: 2,
		})
	}
}

func stableOffset(w *world) any {
	return ask[*kmsg.FetchResponse](w.c, kit.Fetch(12, w.names[0], 1, 0, 1)).Topics[0].Partitions[0].LastStableOffset
}

var writeMarkersRow = walkRow{scenarios: []scenario{
	{name: "the next epoch", ask: secondMarker(1, 4, 5), after: stableOffset},
	{name: "repeated", ask: secondMarker(1, 3, 6), after: stableOffset},
	{name: "a former producer", ask: secondMarker(1, 2, 5)},
	{name: "a former coordinator", ask: secondMarker(1, 4, 4)},
	{name: "no such partition", ask: secondMarker(7, 4, 5)},
	{
		name: "no such topic",
		ask:  func(w *world, _ int16) kmsg.Request { return markerRequest(w.name(), 1, wireMarker{ProducerID: 77}) },
	},
}}

// txnSender writes single records to partition 0 of a topic with its id's name.
type txnSender struct {
	c        *kit.Raw
	name     string
	producer int64
	epoch    int16
}

func newTxnSender(t *testing.T, c *kit.Raw) txnSender {
	s := txnSender{c: c}
	s.name, _ = create(t, c, 1)
	kit.Eventually(t, time.Minute, "the id has a producer", func() bool {
		c.Call(&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: s.name, CoordinatorType: 1})
		r := ask[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{
			Version:                  2,
			TransactionalID:          &s.name,
			TransactionTimeoutMillis: 600_000,
		})
		s.producer, s.epoch = r.ProducerID, r.ProducerEpoch
		return r.ErrorCode == 0
	})
	return s
}

func (s txnSender) request(version int16, sequence int32, transactional bool) *kmsg.ProduceRequest {
	b := recordbatch.NewBuilder(recordbatch.Options{Transactional: transactional, Producer: &recordbatch.Producer{
		ID:           cluster.ProducerID(s.producer),
		Epoch:        cluster.ProducerEpoch(s.epoch),
		BaseSequence: sequence,
	}})
	b.Add(time.Now().UnixMilli(), nil, []byte("v"))
	req := kit.Produce(version, s.name, 0, b.Build())
	req.TransactionID = &s.name
	return req
}

func (s txnSender) send(version int16, sequence int32) int16 {
	return s.code(s.request(version, sequence, true))
}

func (s txnSender) code(req kmsg.Request) int16 {
	return ask[*kmsg.ProduceResponse](s.c, req).Topics[0].Partitions[0].ErrorCode
}

func (s txnSender) openFrom() int64 {
	return ask[*kmsg.DescribeProducersResponse](s.c,
		producersOf(s.name, 0)).Topics[0].Partitions[0].ActiveProducers[0].CurrentTxnStartOffset
}

func (s txnSender) abort(t *testing.T, version int16) {
	same(t, nil, ask[*kmsg.EndTxnResponse](s.c, &kmsg.EndTxnRequest{
		Version:         version,
		TransactionalID: s.name,
		ProducerID:      s.producer,
		ProducerEpoch:   s.epoch,
	}).ErrorCode)
	kit.Eventually(t, time.Minute, "the abort is complete", func() bool {
		r := ask[*kmsg.DescribeTransactionsResponse](s.c,
			&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{s.name}})
		return r.TransactionStates[0].State == "CompleteAbort"
	})
}

func TestProduceIsVerifiedWithTheCoordinator(t *testing.T) {
	t.Parallel()
	s := newTxnSender(t, kit.Dial(t, broker(t)))
	same(t, kerr.InvalidTxnState, s.send(10, 0))
	same(t, kerr.TransactionAbortable, s.send(11, 0))
	s.c.Call(&kmsg.AddPartitionsToTxnRequest{
		Version:         3,
		TransactionalID: s.name,
		ProducerID:      s.producer,
		ProducerEpoch:   s.epoch,
		Topics:          []kmsg.AddPartitionsToTxnRequestTopic{{Topic: s.name, Partitions: []int32{0}}},
	})
	nameless := s.request(11, 0, true)
	nameless.TransactionID = nil
	same(t, kerr.TransactionalIDAuthorizationFailed, s.code(nameless))
	same(t, kerr.InvalidProducerIDMapping, txnSender{s.c, s.name, s.producer + 1, s.epoch}.send(11, 0))
	same(t, kerr.OutOfOrderSequenceNumber, s.send(11, 1))
	same(t, nil, s.send(3, 0))
	same(t, kerr.InvalidTxnState, s.code(s.request(11, 1, false)))
	same(t, kerr.InvalidProducerEpoch, txnSender{s.c, s.name, s.producer, s.epoch + 1}.send(11, 0))
	require.Zero(t, s.openFrom())
	s.abort(t, 3)
	same(t, kerr.InvalidTxnState, s.send(10, 1))
	require.EqualValues(t, -1, s.openFrom(), "a late batch opens no transaction")
}

func TestProduceAddsItsPartition(t *testing.T) {
	t.Parallel()
	s := newTxnSender(t, kit.Dial(t, broker(t)))
	same(t, kerr.OutOfOrderSequenceNumber, s.send(12, 1))
	for sequence := range int32(5) {
		s.c.Send(s.request(12, sequence, true))
	}
	for offset := range int64(5) {
		frame, err := s.c.Frame()
		require.NoError(t, err)
		resp := kmsg.ProduceResponse{Version: 12}
		require.NoError(t, resp.ReadFrom(frame[5:]))
		require.Equal(t, offset, resp.Topics[0].Partitions[0].BaseOffset)
	}
	s.abort(t, 5)
	same(t, kerr.InvalidProducerEpoch, s.send(12, 5))
	s.epoch++
	same(t, nil, s.send(12, 0))
	mark := func(version int8) int16 {
		req := markerRequest(s.name, 0, wireMarker{
			ProducerID:         s.producer,
			ProducerEpoch:      s.epoch,
			CoordinatorEpoch:   1000,
			TransactionVersion: version,
		})
		return ask[*kmsg.WriteTxnMarkersResponse](s.c, req).Markers[0].Topics[0].Partitions[0].ErrorCode
	}
	same(t, kerr.InvalidProducerEpoch, mark(2)) // a late copy of the last marker
	require.EqualValues(t, 6, s.openFrom())
	same(t, nil, mark(0)) // an operator's abort
	require.EqualValues(t, -1, s.openFrom())
}
