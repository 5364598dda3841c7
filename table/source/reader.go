package source

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/table/rules"
)

const (
	readCommitted = 1
	fetchWait     = 250 * time.Millisecond
	// metadataMaxAge is how long an added partition may go unnoticed.
	metadataMaxAge = 2 * time.Second
	// errorBackoff is how long a partition is not fetched after an error.
	errorBackoff = 500 * time.Millisecond

	// reverifyAfterPause is the pause between fetches after which the last record is verified again, since a broker may
	// have restarted.
	reverifyAfterPause = 2 * time.Second

	// These bound the memory of a Fetch response and of a chunk. One batch may exceed them.
	fetchMaxBytes             = 4 << 20
	partitionFetchMaxBytes    = 2 << 20
	chunkDecompressedBytesMax = 16 << 20
	chunkRecordsMax           = 50_000
)

// Chunk is a run of consecutive records read from one partition. It may be empty and only advance the offset.
type Chunk struct {
	Partition int32
	Records   []*kgo.Record
	// Next, Epoch and Sum are the partition's position after the chunk.
	Next  int64
	Epoch int32
	Sum   uint32
	// NewestMs is the greatest timestamp of the chunk's batches, including markers and aborted ones.
	NewestMs int64
	// Hole, if set, spans the chunk's offsets at which the log has no record.
	Hole *rules.Gap
	// Uncompared says that no checksum could show that the log still has the record before the chunk.
	Uncompared bool
	// Bytes is the memory that Records keeps allocated.
	Bytes int
}

// Reader reads a topic. It is for one goroutine.
type Reader struct {
	topic      Topic
	position   rules.Position // the position after the chunks returned so far
	parts      []partitionState
	only       *int32 // if set, no other partition is read
	metadata   topicMetadata
	metadataAt time.Time

	busy    map[int32]bool // the brokers with a Fetch request in flight
	results chan fetchResult
	unread  []*kmsg.FetchResponseTopicPartition
	turn    int

	life context.Context
	end  context.CancelFunc
}

type partitionState struct {
	asked          bool  // the partition is in a pending request, or in an unread response
	checked        bool  // the leader has accepted the partition's position
	end            int64 // the last stable offset in the latest response
	compared       bool  // the last record's checksum was compared, and no error or pause has followed
	askedMs, endMs int64 // the Unix times of the latest request, and of the request that returned end
	lastErr        error
	// lastRecord is that of the latest chunk. Compaction may have removed the records between it and the position.
	lastRecord recordSum
	since      time.Time // when lastErr occurred
}

type fetchResult struct {
	broker     int32
	partitions []int32
	resp       *kmsg.FetchResponse
	err        error
}

// NewReader returns a reader that starts at a position. Close it after use.
func (t Topic) NewReader(from rules.Position) *Reader {
	r := &Reader{
		topic:    t,
		position: from.WithPartitions(0),
		parts:    make([]partitionState, len(from.Offsets)),
		busy:     map[int32]bool{},
		results:  make(chan fetchResult),
	}
	r.life, r.end = context.WithCancel(t.Conn.Life)
	return r
}

// NewPartitionReader returns a reader of one partition from an offset on. Close it after use.
func (t Topic) NewPartitionReader(topicID string, partition int32, offset int64) *Reader {
	offsets := make([]int64, partition+1)
	offsets[partition] = offset
	r := t.NewReader(rules.StartPosition(topicID, offsets))
	r.only = &partition
	return r
}

// Close cancels the requests in flight. It does not wait for them.
func (r *Reader) Close() { r.end() }

// Ends returns the latest known last stable offset of each partition. All were current at the Unix time asOfMillis or
// later.
func (r *Reader) Ends() (ends []int64, asOfMillis int64) {
	asOfMillis = time.Now().UnixMilli()
	for _, p := range r.parts {
		ends, asOfMillis = append(ends, p.end), min(asOfMillis, p.endMs)
	}
	return ends, asOfMillis
}

// PositionVerified reports whether every partition's leader has confirmed that its log continues at the reader's
// position.
func (r *Reader) PositionVerified() bool {
	return !slices.ContainsFunc(r.parts, func(p partitionState) bool { return !p.checked })
}

// PartitionError returns the error of the first partition whose latest request failed, or nil. Other partitions are
// still read.
func (r *Reader) PartitionError() error {
	for i, p := range r.parts {
		if p.lastErr != nil {
			return fmt.Errorf("partition %d: %w", i, p.lastErr)
		}
	}
	return nil
}

// Next returns a chunk, or nil if none arrives within a moment.
func (r *Reader) Next(ctx context.Context) (*Chunk, error) {
	if len(r.unread) == 0 {
		if err := r.receive(ctx); err != nil {
			return nil, err
		}
	}
	for len(r.unread) > 0 {
		next := r.unread[0]
		r.unread[0], r.unread = nil, r.unread[1:]
		r.parts[next.Partition].asked = false
		if chunk, err := r.readPartition(ctx, next); chunk != nil || err != nil {
			if len(r.unread) == 0 && err == nil {
				r.sendFetches() // prefetch while the caller processes the chunk
			}
			return chunk, err
		}
	}
	return nil, nil
}

func (r *Reader) receive(ctx context.Context) error {
	if time.Since(r.metadataAt) > metadataMaxAge {
		l, err := r.topic.fetchMetadata(ctx)
		if err != nil {
			return err
		}
		if l.topicID() != r.position.TopicID {
			return r.position.Gaps(rules.TopicState{TopicID: l.topicID()})
		}
		r.metadata = l
		r.metadataAt = time.Now()
		r.position = r.position.WithPartitions(len(l.leaders))
		r.parts = append(r.parts, make([]partitionState, len(r.position.Offsets)-len(r.parts))...)
	}
	r.sendFetches()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(fetchWait):
	case a := <-r.results:
		r.handleFetchResult(a)
	}
	return nil
}

// sendFetches sends a Fetch to each leader with none in flight. It rotates the partitions, because a
// response may have room for only a few.
func (r *Reader) sendFetches() {
	byLeader := map[int32][]int32{}
	now := time.Now().UnixMilli()
	r.turn++
	for n := range r.metadata.leaders {
		i := int32((n + r.turn) % len(r.metadata.leaders))
		switch p, leader := &r.parts[i], r.metadata.leaders[i]; {
		case r.only != nil && i != *r.only:
		case p.asked, r.busy[leader], p.lastErr != nil && time.Since(p.since) < errorBackoff:
		case leader < 0:
			r.recordError(i, kerr.LeaderNotAvailable)
		default:
			p.compared, p.askedMs = p.compared && now-p.askedMs < reverifyAfterPause.Milliseconds(), now
			p.asked, byLeader[leader] = true, append(byLeader[leader], i)
		}
	}
	for leader, partitions := range byLeader {
		var asked []kmsg.FetchRequestTopicPartition
		for _, i := range partitions {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition = i
			p.PartitionMaxBytes = partitionFetchMaxBytes
			p.CurrentLeaderEpoch = r.metadata.epochs[i]
			p.FetchOffset, p.LastFetchedEpoch = r.position.Offsets[i], r.position.Epochs[i]
			asked = append(asked, p)
		}
		req := r.newFetchRequest(asked)
		if !r.parts[partitions[0]].checked {
			req.MaxWaitMillis = 0
		}
		r.busy[leader] = true
		go r.fetch(req, leader, partitions)
	}
}

func (r *Reader) newFetchRequest(partitions []kmsg.FetchRequestTopicPartition) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis = int32(fetchWait.Milliseconds())
	req.MinBytes = 1
	req.MaxBytes = fetchMaxBytes
	req.IsolationLevel, req.SessionEpoch = readCommitted, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: r.topic.Name, TopicID: r.metadata.id, Partitions: partitions}}
	return req
}

// fetch sends req and always delivers one result, even if the client library misses its own deadlines.
func (r *Reader) fetch(req *kmsg.FetchRequest, leader int32, partitions []int32) {
	deliver := func(resp *kmsg.FetchResponse, err error) {
		select {
		case r.results <- fetchResult{leader, partitions, resp, err}:
		case <-r.life.Done():
		}
	}
	limit := 2*r.topic.Conn.Flags.Timeout + time.Minute
	late := time.AfterFunc(limit, func() { deliver(nil, fmt.Errorf("no answer within %s", limit)) })
	resp, err := req.RequestWith(r.life, r.topic.Conn.Broker(int(leader)))
	if late.Stop() {
		deliver(resp, err)
	}
}

func (r *Reader) recordError(partition int32, err error) {
	r.parts[partition].lastErr = err
	r.parts[partition].since = time.Now()
	r.parts[partition].compared = false
	r.metadataAt = time.Time{}
}

func (r *Reader) handleFetchResult(a fetchResult) {
	r.busy[a.broker] = false
	if a.err == nil {
		a.err = kerr.ErrorForCode(a.resp.ErrorCode)
	}
	answered := map[int32]*kmsg.FetchResponseTopicPartition{}
	if a.err == nil {
		for _, topic := range a.resp.Topics {
			for i, p := range topic.Partitions {
				answered[p.Partition] = &topic.Partitions[i]
			}
		}
	}
	for _, i := range a.partitions {
		if p := answered[i]; p != nil {
			r.unread = append(r.unread, p)
		} else {
			r.parts[i].asked = false
			r.recordError(i, cmp.Or(a.err, errNoPartition))
		}
	}
}

// readPartition reads one partition of a Fetch response. It returns no chunk if it has made no progress.
func (r *Reader) readPartition(ctx context.Context, u *kmsg.FetchResponseTopicPartition) (*Chunk, error) {
	i := u.Partition
	offset, err := r.position.Offsets[i], kerr.ErrorForCode(u.ErrorCode)
	diverges := err == nil && u.DivergingEpoch.EndOffset >= 0
	switch {
	case errors.Is(err, kerr.OffsetOutOfRange):
		return nil, r.explainOffsetOutOfRange(ctx, i)
	case err != nil:
		r.recordError(i, err)
		return nil, nil
	case diverges && u.DivergingEpoch.EndOffset < offset:
		return nil, rules.Gaps{{Cause: rules.Truncated, Partition: i, Offset: offset, Resume: u.DivergingEpoch.EndOffset}}
	case diverges:
		// The log is not truncated: compaction has only removed all records of the epoch. Continue, as Kafka's consumer
		// does.
		r.position.Epochs[i] = u.DivergingEpoch.Epoch
		return nil, nil
	}
	p, hasRead := &r.parts[i], r.position.Epochs[i] != rules.NoEpoch
	// An idle partition's last record is compared only once, because it may be in tiered storage.
	compare := !p.compared && hasRead && (!p.checked || len(u.RecordBatches) > 0)
	proven := true
	if compare {
		proven, err = r.compareLastRecord(ctx, i)
		if errors.As(err, new(rules.Gaps)) {
			return nil, err
		}
		if err != nil {
			r.recordError(i, err)
			return nil, nil
		}
	}
	p.compared = p.compared || compare || !hasRead
	p.checked = true
	p.lastErr = nil
	p.end = max(p.end, u.LastStableOffset)
	p.endMs = p.askedMs
	chunk := r.decodeChunk(u)
	chunk.Uncompared = !proven
	if chunk.Next == offset && (!compare || p.lastErr != nil) {
		return nil, nil
	}
	r.position.Offsets[i] = chunk.Next
	r.position.Epochs[i] = chunk.Epoch
	r.position.Sums[i] = chunk.Sum
	p.lastRecord = recordSum{}
	if n := len(chunk.Records); n > 0 {
		p.lastRecord = recordSum{chunk.Records[n-1].Offset, Checksum(chunk.Records[n-1])}
	}
	return chunk, nil
}

func (r *Reader) decodeChunk(u *kmsg.FetchResponseTopicPartition) *Chunk {
	i, offset := u.Partition, r.position.Offsets[u.Partition]
	chunk := &Chunk{Partition: i, Next: offset, Epoch: r.position.Epochs[i], Sum: r.position.Sums[i]}
	fetched := len(u.RecordBatches)
	var batches []batchHeader
	batches, u.RecordBatches = limitBatchesToChunk(u.RecordBatches)
	var unpacker limitedDecompressor
	read, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
		Offset:         offset,
		IsolationLevel: kgo.ReadCommitted(),
		Topic:          r.topic.Name,
		Partition:      i,
	}, u, &unpacker, nil)
	if read.Err != nil && !errors.Is(read.Err, errChunkFull) {
		// The library may have skipped a damaged batch, so the partition's whole response is discarded.
		r.recordError(i, fmt.Errorf("the records from offset %d on cannot be read: %w", offset, read.Err))
		next = offset
	}
	if next <= offset {
		return chunk
	}
	chunk.Records = read.Records
	for _, record := range read.Records { // some producers put a wrong greatest timestamp into a batch's header
		chunk.NewestMs = max(chunk.NewestMs, record.Timestamp.UnixMilli())
	}
	chunk.Next = next
	chunk.Bytes = fetched + unpacker.bytes
	for _, b := range batches {
		if b.base >= next || b.next <= offset {
			continue
		}
		if thinned := b.records < b.next-b.base || b.fillsGap; thinned || b.base > offset {
			chunk.Hole = cmp.Or(chunk.Hole, &rules.Gap{Cause: rules.Removed, Partition: i, Offset: offset})
			chunk.Hole.Resume = b.base
			if thinned {
				chunk.Hole.Resume = b.next
			}
		}
		chunk.NewestMs = max(chunk.NewestMs, b.newestMs)
		chunk.Epoch, offset = b.epoch, b.next
	}
	if n := len(read.Records); n > 0 && read.Records[n-1].Offset == next-1 {
		chunk.Sum = Checksum(read.Records[n-1])
	} else {
		chunk.Sum = checksumAt(u, next-1)
	}
	return chunk
}

// explainOffsetOutOfRange handles OFFSET_OUT_OF_RANGE. It returns the gaps of all partitions, so the operator sees them
// together.
func (r *Reader) explainOffsetOutOfRange(ctx context.Context, partition int32) error {
	r.recordError(partition, kerr.OffsetOutOfRange)
	log, err := r.topic.State(ctx)
	if err != nil {
		return err
	}
	// Report a truncation only for the partition whose fetch was refused. The end offsets of the others may lag under a
	// new leader.
	gaps := slices.DeleteFunc(r.position.Gaps(log), func(g rules.Gap) bool {
		return g.Cause == rules.Truncated && g.Partition != partition
	})
	if len(gaps) == 0 {
		return nil
	}
	return gaps
}

type batchHeader struct {
	base, next, records int64
	epoch               int32
	newestMs            int64
	// fillsGap marks a marker without a time. An archive puts it at the offset of a record that it never got.
	fillsGap bool
}

// limitBatchesToChunk truncates fetched batches after chunkRecordsMax records, and returns the kept headers and bytes.
func limitBatchesToChunk(in []byte) (batches []batchHeader, _ []byte) {
	const lengthAt, epochAt, magicAt, lastDeltaAt, maxTimestampAt, countAt, headerBytes = 8, 12, 16, 23, 35, 57, 61
	const attributesAt, controlBit = 21, 0x20
	at, records := 0, 0
	for len(in)-at >= headerBytes && in[at+magicAt] == 2 {
		if records >= chunkRecordsMax {
			return batches, in[:at]
		}
		header := in[at:]
		base, count := int64(binary.BigEndian.Uint64(header)), int(binary.BigEndian.Uint32(header[countAt:]))
		next := base + int64(binary.BigEndian.Uint32(header[lastDeltaAt:])) + 1
		newestMs := int64(binary.BigEndian.Uint64(header[maxTimestampAt:]))
		batches = append(batches, batchHeader{
			base:     base,
			next:     next,
			records:  int64(count),
			epoch:    int32(binary.BigEndian.Uint32(header[epochAt:])),
			newestMs: newestMs,
			fillsGap: binary.BigEndian.Uint16(header[attributesAt:])&controlBit != 0 && newestMs < 0,
		})
		records += count
		at += epochAt + int(binary.BigEndian.Uint32(header[lengthAt:]))
	}
	return batches, in
}

var (
	errNoPartition = errors.New("the leader's answer lacks the partition")
	errChunkFull   = errors.New("the chunk is full")
	decompressor   = kgo.DefaultDecompressor()
)

// limitedDecompressor ends a chunk after chunkDecompressedBytesMax. The next request fetches the remaining batches
// again.
type limitedDecompressor struct {
	bytes int
}

func (l *limitedDecompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if l.bytes >= chunkDecompressedBytesMax {
		return nil, errChunkFull
	}
	out, err := decompressor.Decompress(src, codec)
	l.bytes += cap(out)
	return out, err
}
