package consume

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"sort"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
)

// The positions of fields in a batch.
const lengthAt, crcAt, crcEnd = 8, 17, 21

// Packer makes the client library deliver one topic's batches unopened, each as one record: a parcel.
//
// The library decompresses all of a Fetch response at once, in one goroutine for each broker. Its options can neither
// spread that work nor limit the memory that it takes. But it knows groups, leaders, racks, truncations and aborted
// transactions, and for those it needs only the batches' headers. So Wrap gives it responses in which each batch keeps
// its offsets, epoch and producer, and has the original batch as the value of its only record.
//
// A parcel has the batch's last offset. Its key is the first offset that was asked for, and it has a header. Markers,
// damaged batches and the formats before Kafka 0.11 are not packed, so the library treats them as usual.
type Packer struct {
	// Wanted has rising ranges for some partitions. The client jumps over the offsets before and between them, and gets
	// a parcel without a value instead. An empty range makes it jump there.
	Wanted map[int32][]Range

	// positions has each partition's latest fetch offset. A request in a fetch session leaves out those that are the same.
	positions sync.Map
}

// nextWanted returns the first wanted range that ends after an offset, or the zero value.
func (p *Packer) nextWanted(partition int32, offset int64) Range {
	ranges := p.Wanted[partition]
	if i := sort.Search(len(ranges), func(i int) bool { return ranges[i].End > offset }); i < len(ranges) {
		return ranges[i]
	}
	return Range{}
}

// firstWanted returns where reading goes on from an offset.
func (p *Packer) firstWanted(partition int32, offset int64) int64 {
	return max(offset, p.nextWanted(partition, offset).From)
}

// appendPacked appends what the client gets for a partition's batches.
func (p *Packer) appendPacked(dst []byte, partition int32, batches []byte) []byte {
	asked, _ := p.positions.Load(partition)
	position, _ := asked.(int64)
	// next is the offset after the batches so far. No jump follows a batch that is passed on as it is, because its
	// offsets are unknown.
	next, mayJump := position, true
	for len(batches) >= recordbatch.PrefixBytes {
		size := recordbatch.PrefixBytes + int(binary.BigEndian.Uint32(batches[lengthAt:])) // in every format
		if size > len(batches) {
			break
		}
		b, _, err := recordbatch.First(batches)
		switch {
		case err != nil || b.CRC() != b.ComputeCRC():
			dst, mayJump = append(dst, batches[:size]...), false
		case b.IsControl():
			dst, next = append(dst, b...), max(next, int64(b.NextOffset()))
		default:
			from, content := max(next, int64(b.BaseOffset())), b
			next = max(next, int64(b.NextOffset()))
			// A batch without a wanted offset only moves the client on.
			if p.firstWanted(partition, from) >= next {
				content = nil
			}
			dst = appendParcel(dst, headerOf(b), from, content)
		}
		batches = batches[size:]
	}
	// A jump needs a whole batch before it. It replaces the cut-off batch with which a response may end.
	if target := p.firstWanted(partition, next); mayJump && next > position && target > next {
		// Without an epoch, the client does not take the jump for a truncation.
		return appendParcel(dst, kmsg.RecordBatch{FirstOffset: target - 1, PartitionLeaderEpoch: -1}, target, nil)
	}
	return append(dst, batches...)
}

// headerOf returns what the client library needs of a batch.
func headerOf(b recordbatch.Batch) kmsg.RecordBatch {
	const transactional = 0x10
	return kmsg.RecordBatch{
		FirstOffset:          int64(b.BaseOffset()),
		PartitionLeaderEpoch: int32(b.PartitionLeaderEpoch()),
		Attributes:           b.Attributes() & transactional,
		LastOffsetDelta:      b.LastOffsetDelta(),
		FirstTimestamp:       b.MaxTimestamp(),
		ProducerID:           int64(b.ProducerID()),
		ProducerEpoch:        int16(b.ProducerEpoch()),
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendParcel appends a batch with one record. recordbatch.Builder would copy the content twice, and cannot leave
// offsets out.
func appendParcel(dst []byte, header kmsg.RecordBatch, from int64, content []byte) []byte {
	const oneEmptyHeader = "\x02\x00\x00"
	front := make([]byte, 2, 32) // the attributes and the timestamp's delta are 0
	front = binary.AppendVarint(front, int64(header.LastOffsetDelta))
	front = binary.BigEndian.AppendUint64(binary.AppendVarint(front, 8), uint64(from))
	front = binary.AppendVarint(front, int64(len(content)))

	start := len(dst)
	header.Magic, header.NumRecords = 2, 1
	dst = binary.AppendVarint(header.AppendTo(dst), int64(len(front)+len(content)+len(oneEmptyHeader)))
	dst = append(append(append(dst, front...), content...), oneEmptyHeader...)
	batch := dst[start:]
	binary.BigEndian.PutUint32(batch[lengthAt:], uint32(len(batch)-recordbatch.PrefixBytes))
	binary.BigEndian.PutUint32(batch[crcAt:], crc32.Checksum(batch[crcEnd:], castagnoli))
	return dst
}

// isParcel tells parcels from the other records that come through a Packer. Those are markers and records of the old
// formats, which have no headers.
func isParcel(r *kgo.Record) bool { return len(r.Headers) > 0 && !r.Attrs.IsControl() }

// IsJump reports whether a record that has come through a Packer stands for offsets that are not wanted.
func IsJump(r *kgo.Record) bool { return isParcel(r) && len(r.Value) == 0 }

// expandedBytesMax is the client library's limit on what a batch expands to.
const expandedBytesMax = 1 << 30

// Unpacker opens parcels. It keeps buffers, so each goroutine needs its own.
type Unpacker struct {
	// BytesMax is what a batch may expand to without asking.
	BytesMax int

	decoder recordbatch.Decoder
	record  kgo.Record
	headers []kgo.RecordHeader
}

// Records yields the records below end of what has come through a Packer, without markers. Each is valid until the
// next. Before it expands a batch beyond BytesMax it calls mayExpand, which can wait, and ends if that returns false.
func (u *Unpacker) Records(parcel *kgo.Record, end int64, mayExpand func() bool) iter.Seq2[*kgo.Record, error] {
	return func(yield func(*kgo.Record, error) bool) {
		if !isParcel(parcel) {
			_ = !parcel.Attrs.IsControl() && parcel.Offset < end && yield(parcel, nil)
			return
		}
		b, from := recordbatch.Batch(parcel.Value), int64(binary.BigEndian.Uint64(parcel.Key))
		if IsJump(parcel) || from >= end || b.RecordCount() == 0 {
			return
		}
		u.decoder.SetLimit(u.BytesMax)
		opened := false
		take := func(v recordbatch.RecordView, err error) bool {
			opened = true
			if err != nil {
				yield(nil, err)
			}
			offset := int64(v.Offset)
			return err == nil && offset < end && (offset < from || yield(u.recordOf(v), nil))
		}
		u.startBatch(parcel, b)
		defer func() { u.record, u.headers = kgo.Record{}, nil }() // they would keep a whole response in memory
		for v, err := range u.decoder.Views(b) {
			// An error before the first record may only mean that the batch exceeds BytesMax, so it is not yielded yet.
			if (err != nil && !opened) || !take(v, err) {
				break
			}
		}
		if !opened && mayExpand() { // a batch that is damaged fails again
			recordbatch.NewDecoder(expandedBytesMax).Views(b)(take)
		}
	}
}

// startBatch sets the fields that all records of a batch share.
func (u *Unpacker) startBatch(parcel *kgo.Record, b recordbatch.Batch) {
	attributes := kgo.RecordAttrsOpts{
		Codec:         kgo.CompressionCodecType(b.Compression()),
		Transactional: b.IsTransactional(),
	}
	if b.LogAppendTime() {
		attributes.TimestampType = 1
	}
	u.record = *parcel
	u.record.Attrs = kgo.NewRecordAttrs(attributes)
}

func (u *Unpacker) recordOf(v recordbatch.RecordView) *kgo.Record {
	r := &u.record
	r.Offset, r.Timestamp, r.Key, r.Value, r.Headers = int64(v.Offset), time.UnixMilli(v.Timestamp), v.Key, v.Value, nil
	if v.HeaderCount == 0 {
		return r
	}
	n := 0
	for name, value := range v.Headers() {
		if n == len(u.headers) {
			u.headers = append(u.headers, kgo.RecordHeader{})
		}
		if u.headers[n].Key != string(name) { // most records have the names of the one before
			u.headers[n].Key = string(name)
		}
		u.headers[n].Value = value
		n++
	}
	r.Headers = u.headers[:n]
	return r
}
