package mirror

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// Fingerprint identifies a record by its offset and a hash of its producer, timestamp, key, value and headers. It
// leaves out what either cluster's compaction may rewrite. Equal records have equal fingerprints.
type Fingerprint struct {
	Offset cluster.Offset
	sum    [sha256.Size]byte
	kind   recordKind
	key    keyHash
	txn    cluster.ProducerID // NoProducerID outside a transaction
}

type keyHash [16]byte

type recordKind byte

const (
	keyless recordKind = iota
	keyedValue
	tombstone
	commitMarker
	abortMarker
)

// FingerprintLast returns the fingerprint of the last record of an intact batch that has records.
func FingerprintLast(b recordbatch.Batch) (last Fingerprint) {
	for p := range (Fetched{Records: b}).Fingerprints {
		last = p
	}
	return last
}

// IsIn reports whether the verified batches hold the record.
func (fi Fingerprint) IsIn(f Fetched) bool {
	for other := range (Fetched{fi.Offset, f.Records}).Fingerprints {
		return other == fi
	}
	return false
}

// Fingerprints yields one fingerprint for each record at or after From. The batches must be verified. Undecodable
// records count as one record at their batch's last offset, since no compaction can rewrite them.
func (f Fetched) Fingerprints(yield func(Fingerprint) bool) {
	var decoder recordbatch.Decoder
	for b := range f.Batches {
		if b.RecordCount() == 0 {
			continue
		}
		for record, err := range decoder.Views(b) {
			if err != nil {
				record = recordbatch.RecordView{Offset: b.LastOffset(), Value: b.Payload()}
			}
			if record.Offset >= f.From && !yield(fingerprintOf(b, record)) {
				return
			}
		}
	}
}

func fingerprintOf(b recordbatch.Batch, record recordbatch.RecordView) Fingerprint {
	producer := b.ProducerID() | producerstate.MirroredBit
	h := sha256.New()
	for _, n := range []int64{int64(producer), int64(b.ProducerEpoch()), record.Timestamp} {
		h.Write(binary.AppendVarint(nil, n))
	}
	hashFields(h, record.Key, record.Value)
	for name, value := range record.Headers() {
		hashFields(h, name, value)
	}
	p := Fingerprint{
		Offset: record.Offset,
		sum:    [sha256.Size]byte(h.Sum(nil)),
		kind:   kindOf(b, record),
		txn:    cluster.NoProducerID,
	}
	if p.kind == keyless {
		binary.BigEndian.PutUint64(p.key[:], uint64(p.Offset)) // so that no other record replaces it
	} else {
		sum := sha256.Sum256(record.Key)
		p.key = keyHash(sum[:])
	}
	if b.IsTransactional() {
		p.txn = producer
	}
	return p
}

func kindOf(b recordbatch.Batch, record recordbatch.RecordView) recordKind {
	switch marker, isMarker, _ := b.Marker(); {
	case isMarker && marker.Type == recordbatch.ControlAbort:
		return abortMarker
	case isMarker:
		return commitMarker
	case record.Key == nil || b.IsControl():
		return keyless
	case record.Value == nil:
		return tombstone
	}
	return keyedValue
}

// hashFields writes each field after its length, which is -1 for null.
func hashFields(h hash.Hash, fields ...[]byte) {
	for _, field := range fields {
		length := int64(len(field))
		if field == nil {
			length = -1
		}
		h.Write(binary.AppendVarint(nil, length))
		h.Write(field)
	}
}
