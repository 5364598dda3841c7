package replication

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/partition"
	"strandline/broker/wire"
	"strandline/internal/cluster"
)

const (
	// FetchStreamKind is the name of the peer stream that carries replica fetches. It must change if fetchVersion
	// changes.
	FetchStreamKind = "fetch"
	// LaneStreamKind is that stream's name if a follower has several connections to the leader.
	LaneStreamKind = FetchStreamKind + "-share" // other nodes know it by this name
	fetchVersion   = 18
	// sessionID is the id of every session, since a connection has only one.
	sessionID = 1

	// Tagged fields of a partition in a response. Only the first is Kafka's.
	tagDiverging       = 0
	tagTombstonesBelow = 10_000
	// tagReferences carries object store references in place of records. In a request it is empty, and means that the
	// follower accepts them.
	tagReferences = 10_001
	tagBoundaries = 10_002

	// tagLowDirs is a tagged field of a request. It lists the follower's log directories that have no room for mirrors.
	tagLowDirs = 10_003
	// tagBasis is a compaction basis. In a response it is the leader's, and in a request one that the follower lacks.
	tagBasis = 10_004
	// tagLane is a tagged field of a connection's first request. It has the index and the count of the connection's lane.
	tagLane = 10_005
	// tagRenewal is an empty tagged field of a partition in a request. It says that the follower has sent this offset
	// before, and still takes the answer to that (R9).
	tagRenewal = 10_006
	// tagSameLeaderEpochs is a tagged field of a partition in a request. It has FetchPosition.SameLeaderEpochs, unless
	// that is 0.
	tagSameLeaderEpochs = 10_007

	codeNone int16 = 0
)

// errorCodeOf returns the code for the error of a leader's read.
func errorCodeOf(err error) int16 {
	switch {
	case err == nil:
		return codeNone
	case errors.Is(err, partition.ErrMovedToTier):
		return kerr.OffsetMovedToTieredStorage.Code
	case errors.Is(err, partition.ErrOffsetOutOfRange):
		return kerr.OffsetOutOfRange.Code
	case errors.Is(err, partition.ErrFencedLeaderEpoch):
		return kerr.FencedLeaderEpoch.Code
	case errors.Is(err, partition.ErrClosed):
		return kerr.NotLeaderForPartition.Code
	}
	return kerr.KafkaStorageError.Code
}

// addFetchPosition adds a partition to a request, and returns it. It reuses the slices of earlier requests.
func addFetchPosition(
	req *kmsg.FetchRequest, tp cluster.TopicPartition, at partition.FetchPosition, maxBytes int32, takesReferences bool,
) *kmsg.FetchRequestTopicPartition {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != tp.Topic {
		var spare []kmsg.FetchRequestTopicPartition
		if n < cap(req.Topics) {
			spare = req.Topics[:n+1][n].Partitions[:0]
		}
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{TopicID: tp.Topic, Partitions: spare})
	}
	t := &req.Topics[len(req.Topics)-1]
	t.Partitions = append(t.Partitions, kmsg.FetchRequestTopicPartition{
		Partition:          tp.Partition,
		CurrentLeaderEpoch: int32(at.LeaderEpoch),
		FetchOffset:        int64(at.Offset),
		LastFetchedEpoch:   int32(at.LastEpoch),
		LogStartOffset:     int64(at.LogStartOffset),
		HighWatermark:      int64(at.HighWatermark),
		PartitionMaxBytes:  maxBytes,
	})
	added := &t.Partitions[len(t.Partitions)-1]
	if takesReferences {
		added.UnknownTags.Set(tagReferences, nil)
	}
	if at.MissingBasis.End > 0 {
		added.UnknownTags.Set(tagBasis, appendBasis(nil, at.MissingBasis))
	}
	if at.SameLeaderEpochs > 0 {
		added.UnknownTags.Set(tagSameLeaderEpochs, kbin.AppendInt32(nil, int32(at.SameLeaderEpochs)))
	}
	return added
}

func sameLeaderEpochsOf(tags *kmsg.Tags) cluster.LeaderEpoch {
	value, _ := tagOf(tags, tagSameLeaderEpochs)
	if len(value) != 4 {
		return 0
	}
	return cluster.LeaderEpoch(binary.BigEndian.Uint32(value))
}

func markRenewal(a *kmsg.FetchRequestTopicPartition) { a.UnknownTags.Set(tagRenewal, nil) }

func isRenewal(a *kmsg.FetchRequestTopicPartition) bool {
	_, marked := tagOf(&a.UnknownTags, tagRenewal)
	return marked
}

func toReadRequest(a *kmsg.FetchRequestTopicPartition, follower cluster.BrokerID) partition.ReadRequest {
	_, takesReferences := tagOf(&a.UnknownTags, tagReferences)
	return partition.ReadRequest{
		Offset:             cluster.Offset(a.FetchOffset),
		MaxBytes:           int(a.PartitionMaxBytes),
		CurrentLeaderEpoch: cluster.LeaderEpoch(a.CurrentLeaderEpoch),
		LastFetchedEpoch:   cluster.LeaderEpoch(a.LastFetchedEpoch),
		Replica:            follower,
		ReplicaLogStart:    cluster.Offset(a.LogStartOffset),
		TakesReferences:    takesReferences,
		SameLeaderEpochs:   sameLeaderEpochsOf(&a.UnknownTags),
		MissingBasis:       basisOf(&a.UnknownTags),
	}
}

func decodeRequest(frame []byte, req *kmsg.FetchRequest) (correlation int32, err error) {
	q, err := wire.ParseRequest(frame, func(key int16) (*wire.API, bool) { return &wire.Fetch, key == wire.KeyFetch })
	if err != nil {
		return 0, err
	}
	if q.Version != fetchVersion {
		return 0, fmt.Errorf("%w: %s", wire.ErrUnsupported, q.APIText())
	}
	if err := wire.Fetch.CheckShape(&q); err != nil {
		return 0, err
	}
	*req = kmsg.FetchRequest{Version: fetchVersion, Topics: req.Topics[:0]}
	return q.CorrelationID, req.ReadFrom(q.Body)
}

// encodeResponse writes a Fetch response and takes ownership of the partitions' file regions. It encodes by hand
// because kmsg cannot encode file regions.
func encodeResponse(out *wire.Out, correlation int32, parts []*sessionPartition) {
	out.Begin(correlation, true)
	out.Buf = kbin.AppendInt32(out.Buf, 0) // throttle
	out.Buf = kbin.AppendInt16(out.Buf, codeNone)
	out.Buf = kbin.AppendInt32(out.Buf, sessionID)
	topics := 0
	for rest := parts; len(rest) > 0; rest = rest[countSameTopic(rest):] {
		topics++
	}
	out.Buf = kbin.AppendCompactArrayLen(out.Buf, topics)
	for len(parts) > 0 {
		n := countSameTopic(parts)
		out.Buf = kbin.AppendUuid(out.Buf, parts[0].tp.Topic)
		out.Buf = kbin.AppendCompactArrayLen(out.Buf, n)
		for _, p := range parts[:n] {
			mark := out.Mark()
			if !encodePartition(out, p) {
				out.Rollback(mark)
				p.result, p.code = partition.ReadResult{}, kerr.KafkaStorageError.Code
				encodePartition(out, p)
			}
		}
		out.Buf, parts = append(out.Buf, 0), parts[n:]
	}
	out.Buf = append(out.Buf, 0)
	out.End()
}

// countSameTopic counts the leading parts that share a topic.
func countSameTopic(parts []*sessionPartition) int {
	n := 1
	for n < len(parts) && parts[n].tp.Topic == parts[0].tp.Topic {
		n++
	}
	return n
}

// encodePartition returns false if a region cannot be read.
func encodePartition(out *wire.Out, p *sessionPartition) bool {
	r := &p.result
	defer r.Release()
	b := kbin.AppendInt32(out.Buf, p.tp.Partition)
	b = kbin.AppendInt16(b, p.code)
	b = kbin.AppendInt64(b, int64(r.HighWatermark))
	b = kbin.AppendInt64(b, int64(r.LastStableOffset))
	b = kbin.AppendInt64(b, int64(r.LogStartOffset))
	b = append(b, 0)                                 // no aborted transactions
	b = kbin.AppendInt32(b, int32(cluster.NoBroker)) // no preferred replica
	out.Buf = kbin.AppendCompactArrayLen(b, r.Bytes)
	for len(r.Regions) > 0 {
		region := r.Regions[0]
		r.Regions = r.Regions[1:]
		if out.AddRegion(region, wire.LocalTier) != nil {
			return false
		}
	}
	countAt := len(out.Buf)
	switch b = out.Buf; { // the tagged fields: their count, then tag, size and value
	case r.Diverging != nil:
		b = kbin.AppendInt32(append(b, 1, tagDiverging, 13), int32(r.Diverging.LeaderEpoch))
		b = append(kbin.AppendInt64(b, int64(r.Diverging.EndOffset)), 0)
	case len(r.References) > 0: // only for a follower that needs no TombstonesBelow
		b = appendBundleReferences(append(b, 1), r.References)
	case r.TombstonesBelow > 0:
		b = kbin.AppendUvarint(append(b, 1), tagTombstonesBelow)
		b = kbin.AppendInt64(append(b, 8), int64(r.TombstonesBelow))
	default:
		b = append(b, 0)
	}
	if len(r.Boundaries) > 0 {
		b[countAt]++
		b = appendSegmentBoundaries(b, r.Boundaries)
	}
	if r.Basis.End > 0 {
		b[countAt]++
		b = kbin.AppendUvarint(b, tagBasis)
		b = appendBasis(append(b, basisBytes), r.Basis)
	}
	out.Buf = b
	return true
}

// decodeResponse decodes a Fetch response. The records alias frame.
func decodeResponse(frame []byte, correlation int32, resp *kmsg.FetchResponse) error {
	const headerBytes = 5 // the correlation id and no tagged fields
	if len(frame) < headerBytes || int32(binary.BigEndian.Uint32(frame)) != correlation {
		return errors.New("the response does not match the request")
	}
	clear(resp.Topics) // their records would keep a buffer alive that the connection has given up
	*resp = kmsg.FetchResponse{Version: fetchVersion, Topics: resp.Topics[:0]}
	if err := resp.ReadFrom(frame[headerBytes:]); err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// partitionResponse is the leader's response for one partition.
type partitionResponse struct {
	partition.Fetched
	refusal   error // a *kerr.Error
	diverging *partition.Divergence
	// referenced is true if the leader sent bundle references instead of records.
	referenced bool
	references []partition.BundleReference
}

func toPartitionResponse(p *kmsg.FetchResponseTopicPartition, asked partition.FetchPosition) partitionResponse {
	a := partitionResponse{Fetched: partition.Fetched{
		LeaderEpoch:    asked.LeaderEpoch,
		Offset:         asked.Offset,
		Records:        p.RecordBatches,
		HighWatermark:  cluster.Offset(p.HighWatermark),
		LogStartOffset: cluster.Offset(p.LogStartOffset),
		Basis:          basisOf(&p.UnknownTags),
	}, refusal: kerr.ErrorForCode(p.ErrorCode)}
	if d := &p.DivergingEpoch; d.EndOffset >= 0 {
		a.diverging = &partition.Divergence{
			LeaderEpoch: cluster.LeaderEpoch(d.Epoch),
			EndOffset:   cluster.Offset(d.EndOffset),
		}
	}
	if value, _ := tagOf(&p.UnknownTags, tagTombstonesBelow); len(value) == 8 {
		a.TombstonesBelow = cluster.Offset(binary.BigEndian.Uint64(value))
	}
	if value, ok := tagOf(&p.UnknownTags, tagReferences); ok {
		a.referenced, a.references = true, readBundleReferences(value)
	}
	if value, ok := tagOf(&p.UnknownTags, tagBoundaries); ok {
		a.Boundaries = readSegmentBoundaries(value)
	}
	return a
}

func tagOf(tags *kmsg.Tags, wanted uint32) (value []byte, found bool) {
	if tags.Len() == 0 {
		return nil, false
	}
	tags.Each(func(tag uint32, v []byte) {
		if tag == wanted {
			value, found = v, true
		}
	})
	return value, found
}
