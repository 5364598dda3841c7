package txnroute

import (
	"errors"
	"slices"

	"strandline/broker/partition"
	"strandline/broker/txn"
	"strandline/internal/cluster"
	"strandline/internal/varint"
)

// The kinds of calls between brokers. An unknown kind gets an empty reply.
const (
	kindMarkers byte = iota + 1
	kindVerify
)

var (
	errCallFailed = errors.New("the broker could not carry out the call")
	// errMarkerPending is an interim result: another reply to the call follows.
	errMarkerPending = errors.New("the marker is not committed yet")
	errBusy          = errors.New("the broker is busy with earlier calls")
	errUnreachable   = errors.New("the broker cannot be reached")
	errNoLeader      = errors.New("the partition has no leader")
	errUnknownTopic  = errors.New("the topic is missing, and no controller confirms that it was deleted")
)

// replyErrors lists the errors that a reply can carry for a partition. An error's index is its wire code, so add new
// errors at the end. Unlisted errors and unknown codes become errCallFailed.
var replyErrors = []error{
	nil, errCallFailed, errMarkerPending, errBusy,
	partition.ErrNotLeader, partition.ErrFencedLeaderEpoch, partition.ErrUnknownLeaderEpoch,
	partition.ErrNotEnoughReplicas, partition.ErrNotEnoughReplicasAfterAppend, partition.ErrStorage,
	partition.ErrDiskFull,
	partition.ErrInvalidProducerEpoch, partition.ErrCoordinatorFenced,
	txn.ErrInvalidRequest, txn.ErrInvalidProducerIDMapping, txn.ErrProducerFenced, txn.ErrInvalidState, txn.ErrAbortable,
	txn.ErrConcurrent, txn.ErrNotCoordinator, txn.ErrCoordinatorLoading, txn.ErrCoordinatorNotAvailable,
}

const codeFailed = 1

// frameBody is the content of a frame.
type frameBody interface{ appendTo(b []byte) []byte }

// reply has an outcome for each partition of a call.
type reply []error

// uniformReply returns a reply with the same outcome for n partitions.
func uniformReply(n int, err error) reply { return slices.Repeat(reply{err}, n) }

// has reports whether any partition's result matches outcome.
func (r reply) has(outcome error) bool {
	return slices.ContainsFunc(r, func(err error) bool { return errors.Is(err, outcome) })
}

func (r reply) appendTo(b []byte) []byte {
	b = varint.Uint(b, uint64(len(r)))
	for _, err := range r {
		code := slices.IndexFunc(replyErrors, func(o error) bool { return errors.Is(err, o) })
		if code < 0 {
			code = codeFailed
		}
		b = append(b, byte(code))
	}
	return b
}

func readReply(in *varint.Reader) reply {
	r := uniformReply(in.Count(1), errCallFailed)
	for i := range r {
		if code := int(in.Byte()); code < len(replyErrors) {
			r[i] = replyErrors[code]
		}
	}
	return r
}

// markerCall asks a broker to write a marker to partitions that it leads.
type markerCall struct {
	Marker
	to []partitionEpoch
}

func (c markerCall) appendTo(b []byte) []byte {
	b = varint.String(append(b, kindMarkers), c.TransactionalID)
	b = varint.Int(b, int64(c.ProducerID))
	b = varint.Int(b, int64(c.ProducerEpoch))
	b = varint.Int(b, int64(c.CoordinatorEpoch))
	b = varint.Bool(b, c.Commit)
	b = varint.Int(b, int64(c.Version))
	b = varint.Uint(b, uint64(len(c.to)))
	for _, t := range c.to {
		b = append(b, t.tp.Topic[:]...)
		b = varint.Int(b, int64(t.tp.Partition))
		b = varint.Int(b, int64(t.epoch))
	}
	return b
}

// encodedPartitionBytesMin is the smallest encoded size of a partition in a call.
const encodedPartitionBytesMin = 18

func readMarkerCall(in *varint.Reader) markerCall {
	c := markerCall{Marker: Marker{
		TransactionalID:  in.String(),
		ProducerID:       cluster.ProducerID(in.Int()),
		ProducerEpoch:    cluster.ProducerEpoch(in.Int16()),
		CoordinatorEpoch: in.Int32(),
		Commit:           in.Bool(),
		Version:          in.Int16(),
	}}
	c.to = make([]partitionEpoch, in.Count(encodedPartitionBytesMin))
	for i := range c.to {
		c.to[i] = partitionEpoch{
			cluster.TopicPartition{Topic: in.ID(), Partition: in.Int32()}, cluster.LeaderEpoch(in.Int32()),
		}
	}
	return c
}

// verifyCall is a Verification with the coordinator epoch and topic ids from the caller's metadata.
type verifyCall struct {
	Verification
	epoch  cluster.LeaderEpoch // the coordinator's leader epoch
	topics []cluster.TopicID   // parallel to Partitions; zero for a topic that is gone
}

func (c verifyCall) appendTo(b []byte) []byte {
	b = varint.String(append(b, kindVerify), c.TransactionalID)
	b = varint.Int(b, int64(c.ProducerID))
	b = varint.Int(b, int64(c.ProducerEpoch))
	b = varint.Bool(b, c.Add)
	b = varint.Int(b, int64(c.epoch))
	b = varint.Uint(b, uint64(len(c.Partitions)))
	for i, p := range c.Partitions {
		b = append(b, c.topics[i][:]...)
		b = varint.String(b, p.Topic)
		b = varint.Int(b, int64(p.Partition))
	}
	return b
}

func readVerifyCall(in *varint.Reader) verifyCall {
	c := verifyCall{Verification: Verification{
		TransactionalID: in.String(),
		ProducerID:      cluster.ProducerID(in.Int()),
		ProducerEpoch:   cluster.ProducerEpoch(in.Int16()),
		Add:             in.Bool(),
	}, epoch: cluster.LeaderEpoch(in.Int32())}
	n := in.Count(encodedPartitionBytesMin)
	c.Partitions, c.topics = make([]txn.Partition, n), make([]cluster.TopicID, n)
	for i := range n {
		c.topics[i] = in.ID()
		c.Partitions[i] = txn.Partition{Topic: in.String(), Partition: in.Int32()}
	}
	return c
}
