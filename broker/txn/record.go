package txn

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
)

const (
	txnLogValueVersion = 1
	// lastEpochTag is our tagged field for Metadata.LastEpoch, which Kafka keeps
	// only in memory. Kafka's readers skip it.
	lastEpochTag = 10000
)

// RecordGrowthBytesMax bounds how much a transaction's record grows from Ongoing to PrepareCommit or PrepareAbort.
const RecordGrowthBytesMax = 32

// CheckID returns an error if a transactional id is empty or too long for a record key.
func CheckID(id string) error {
	if id == "" || len(id) > math.MaxInt16 {
		return fmt.Errorf("%w: a transactional id has 1 to %d bytes", ErrInvalidRequest, math.MaxInt16)
	}
	return nil
}

var errOverlongTopic = fmt.Errorf("%w: a topic's name has over %d bytes", ErrInvalidRequest, math.MaxInt16)

// hasOverlongTopic reports whether a record cannot hold the partition. Metadata must have no such partition, because its
// Value would be nil, which deletes the transaction.
func (p Partition) hasOverlongTopic() bool { return len(p.Topic) > math.MaxInt16 }

// Key encodes Kafka's TransactionLogKey.
func Key(id string) []byte {
	k := kmsg.TxnMetadataKey{TransactionalID: id}
	return k.AppendTo(make([]byte, 0, 4+len(id)))
}

// ParseKey returns the transactional id of a key, or false for another kind of key.
func ParseKey(key []byte) (string, bool) {
	var k kmsg.TxnMetadataKey
	err := k.ReadFrom(key)
	return k.TransactionalID, err == nil && k.Version == 0 && len(key) == 4+len(k.TransactionalID)
}

// Value encodes Kafka's TransactionLogValue.
func (m Metadata) Value() []byte {
	v := kmsg.TxnMetadataValue{
		Version:                  txnLogValueVersion,
		ProducerID:               int64(m.Producer.ID),
		ProducerEpoch:            int16(m.Producer.Epoch),
		PreviousProducerID:       int64(m.PreviousID),
		NextProducerID:           int64(m.NextID),
		NextProducerEpoch:        int16(cluster.NoProducerEpoch),
		State:                    kmsg.TransactionState(m.State),
		ClientTransactionVersion: m.Version,
		TimeoutMillis:            m.TimeoutMs,
		StartTimestamp:           m.StartMs,
		LastUpdateTimestamp:      m.UpdateMs,
	}
	if m.State != Empty { // Kafka expects a null partition list only in Empty
		v.Topics = []kmsg.TxnMetadataValueTopic{}
	}
	for _, t := range m.Topics() {
		v.Topics = append(v.Topics, kmsg.TxnMetadataValueTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	if m.LastEpoch != cluster.NoProducerEpoch {
		v.UnknownTags.Set(lastEpochTag, binary.BigEndian.AppendUint16(nil, uint16(m.LastEpoch)))
	}
	return v.AppendTo(make([]byte, 0, 96+4*len(m.Partitions)))
}

// ParseValue decodes a value of version 0 or 1. It fails with ErrMalformedRecord.
func ParseValue(value []byte) (Metadata, error) {
	v := kmsg.NewTxnMetadataValue()
	if err := v.ReadFrom(value); err != nil {
		return Metadata{}, fmt.Errorf("%w: %w", ErrMalformedRecord, err)
	}
	m := Metadata{
		Producer:   Producer{cluster.ProducerID(v.ProducerID), cluster.ProducerEpoch(v.ProducerEpoch)},
		LastEpoch:  cluster.NoProducerEpoch,
		PreviousID: cluster.ProducerID(v.PreviousProducerID),
		NextID:     cluster.ProducerID(v.NextProducerID),
		State:      State(v.State),
		Version:    v.ClientTransactionVersion,
		TimeoutMs:  v.TimeoutMillis,
		StartMs:    v.StartTimestamp,
		UpdateMs:   v.LastUpdateTimestamp,
	}
	if v.Version < 0 || v.Version > txnLogValueVersion || m.State < Empty || m.State > CompleteAbort ||
		v.ProducerID < 0 || v.ProducerEpoch < 0 {
		return Metadata{}, fmt.Errorf("%w: version %d, state %d, producer %v",
			ErrMalformedRecord, v.Version, v.State, m.Producer)
	}
	for _, t := range v.Topics {
		for _, p := range t.Partitions {
			m.Partitions = append(m.Partitions, Partition{t.Topic, p})
		}
	}
	// No topic has such a name, so it needs no marker.
	m.Partitions = sortedPartitions(slices.DeleteFunc(m.Partitions, Partition.hasOverlongTopic))
	v.UnknownTags.Each(func(tag uint32, field []byte) {
		if tag == lastEpochTag && len(field) == 2 {
			m.LastEpoch = cluster.ProducerEpoch(binary.BigEndian.Uint16(field))
		}
	})
	return m, nil
}
