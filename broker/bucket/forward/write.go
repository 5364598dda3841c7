package forward

import (
	"context"
	"errors"
	"slices"
	"time"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// The errors of a batch that got no response from its leader.
var (
	ErrNoLeader = errors.New("this broker cannot reach the partition's leader, or an earlier batch failed")
	ErrTimedOut = errors.New("the partition's leader did not answer in time")
)

// Write is the part of a Produce request that is forwarded.
type Write struct {
	Version, Acks   int16
	Timeout         time.Duration // how long the leader may wait for replication
	TransactionalID *string
	Batches         []Batch
	// TrustSequences is as in partition.AppendRequest. Only the receiver knows the client.
	TrustSequences bool
	// Origin is set on the leader.
	Origin Origin
}

// Origin identifies the client connection of a forwarded write.
type Origin struct {
	// Route is 0 for the leader's own clients. It differs for each peer stream, because a receiver that has restarted
	// numbers its connections anew.
	Route uint64
	// Connection is higher for a route's newer connections, and 0 if unknown.
	Connection uint64
}

// Batch is the records for one partition, as partition.Prepare returned them.
type Batch struct {
	TP      cluster.TopicPartition
	Records []byte
	partition.Forwarded
	// Order may be nil. It stays on the receiver.
	Order Order
}

// Order lets the caller hold a batch back behind an earlier one that has failed, but is not answered yet. The Forwarder
// calls it with its lock held, so no failure comes between MaySend and the sending.
type Order interface {
	// MaySend is asked once, just before the batch would be sent. If it says no, the batch fails with ErrNoLeader.
	MaySend() bool
	// Failed is called as soon as the batch has failed. It returns the failure to report.
	Failed(Result) Result
}

// Result is the outcome of forwarding a batch. If Err is nil, the other fields come from the leader's Produce response.
type Result struct {
	Err                                       error
	Code                                      int16
	Message                                   *string
	BaseOffset, LogAppendTime, LogStartOffset int64
}

func (r Result) failed() bool { return r.Err != nil || r.Code != 0 }

// Session appends the writes of one client connection on a leader.
type Session interface {
	// Append appends the batches without retaining their records, and returns a function that waits for the results.
	// Calls to Append, and calls to the returned functions, are made in write order. ctx ends when the forwarding broker
	// disconnects.
	Append(ctx context.Context, receiver cluster.BrokerID, w Write) (await func() []Result)
}

// ShouldForward reports whether broker self sends a partition's writes through the Forwarder (B11). A leader whose
// whole ISR is in one zone has no cross-zone traffic to save, and appends directly.
func ShouldForward(img *image.Image, t *image.Topic, partitionIndex int32, self cluster.BrokerID) bool {
	if !t.Bucket() || partitionIndex < 0 || int(partitionIndex) >= len(t.Partitions) {
		return false
	}
	p := t.Partitions[partitionIndex]
	return p.Leader != cluster.NoBroker && slices.Contains(p.ISR, self) && (p.Leader != self || spansZones(img, p.ISR))
}

func spansZones(img *image.Image, brokers []cluster.BrokerID) bool {
	rack := func(id cluster.BrokerID) string {
		if b, ok := img.Broker(id); ok {
			return b.Rack
		}
		return ""
	}
	return slices.ContainsFunc(brokers, func(id cluster.BrokerID) bool { return rack(id) != rack(brokers[0]) })
}

// leaderFor returns the leader to which a broker may send a batch now, or NoBroker.
func leaderFor(img *image.Image, tp cluster.TopicPartition, self cluster.BrokerID) cluster.BrokerID {
	if _, p, ok := img.Partition(tp); ok && slices.Contains(p.ISR, self) {
		return p.Leader
	}
	return cluster.NoBroker
}
