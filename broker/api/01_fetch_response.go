package api

import (
	"encoding/binary"
	"errors"
	"slices"

	"strandline/broker/bucket/traffic"
	"strandline/broker/partition"
	"strandline/broker/storage/producerstate"
	"strandline/broker/wire"
	"strandline/internal/cluster"
)

// writeResponse encodes the Fetch response by hand, because kmsg cannot encode records that are file regions. It takes
// ownership of every region (A1).
func (f *fetchState) writeResponse(out *wire.Out) {
	e := fetchEncoder{f: f, out: out, version: f.req.Version, flexible: f.req.Version >= 12}
	throttled := !f.call.Quota.ChargeFetch(f.bytes)
	if throttled {
		f.releaseRegions()
		f.parts = nil
	}
	out.Begin(f.call.CorrelationID, e.flexible)
	if e.version >= 1 {
		e.int32(max(f.call.Quota.ThrottleMillis(), f.throttleMillisMin))
	}
	id := f.updateSession(throttled)
	if e.version >= 7 {
		e.int16(f.code)
		e.int32(id)
	}
	if f.code != codeNone {
		f.h.cfg.Errors.add(wire.KeyFetch, f.code)
		f.releaseRegions()
		f.parts = nil
	}
	e.arrayLen(topicCount(f.parts))
	for parts := f.parts; len(parts) > 0; {
		var topic []fetchPartition
		topic, parts = cutNextTopic(parts)
		e.encodeTopic(topic)
	}
	e.encodeLeaderEndpoints()
	out.End()
}

// cutNextTopic splits off the next run of included partitions that share a topic.
// The run is empty at the end.
func cutNextTopic(parts []fetchPartition) (topic, rest []fetchPartition) {
	for len(parts) > 0 && parts[0].omitted {
		parts = parts[1:]
	}
	end := 0
	for end < len(parts) && !parts[end].omitted && parts[end].key.ID == parts[0].key.ID &&
		parts[end].key.Name == parts[0].key.Name {
		end++
	}
	return parts[:end], parts[end:]
}

func topicCount(parts []fetchPartition) int {
	n := 0
	for len(parts) > 0 {
		var topic []fetchPartition
		if topic, parts = cutNextTopic(parts); len(topic) > 0 {
			n++
		}
	}
	return n
}

func (e *fetchEncoder) encodeTopic(parts []fetchPartition) {
	if len(parts) == 0 {
		return
	}
	if e.version >= 13 {
		e.out.Buf = append(e.out.Buf, parts[0].key.ID[:]...)
	} else {
		e.string(parts[0].key.Name)
	}
	e.arrayLen(len(parts))
	for i := range parts {
		e.encodePartition(parts[i].key.Partition, &parts[i])
	}
	e.emptyTags()
}

type fetchEncoder struct {
	f         *fetchState
	out       *wire.Out
	version   int16
	flexible  bool
	leaderIDs []cluster.BrokerID // leaders that the response names
}

func (e *fetchEncoder) encodePartition(index int32, p *fetchPartition) {
	if p.code == codeNone && p.hasOffsets {
		mark := e.out.Mark()
		if p.code = e.encodePartitionData(index, p); p.code == codeNone {
			return
		}
		e.out.Rollback(mark)
	}
	p.result.Release()
	if p.code == codeKafkaStorageError && e.version <= 5 {
		p.code = codeNotLeaderOrFollower // older clients would not retry the original error
	}
	e.f.warnOfSkippedRecords(p)
	e.f.h.recordError(&e.f.call, p.code, p.describeRefusal)
	e.int32(index)
	e.int16(p.code)
	e.int64(-1)
	if e.version >= 4 {
		e.int64(-1)
	}
	if e.version >= 5 {
		e.int64(-1)
	}
	e.encodeAbortedTxns(nil, false)
	if e.version >= 11 {
		e.int32(int32(cluster.NoBroker)) // preferred read replica
	}
	e.bytesLen(0)
	e.encodeCurrentLeaderTag(p)
}

// codeOfFailedCheck replaces records that fail a check which was left to the sender. Every client retries it without
// telling its application. That read finds the damage before its response begins, and turns to another copy.
const codeOfFailedCheck = codeNotLeaderOrFollower

// encodePartitionData encodes a partition's data. It returns an error code if a region cannot be used.
func (e *fetchEncoder) encodePartitionData(index int32, p *fetchPartition) int16 {
	r := &p.result
	e.int32(index)
	withdrawal := wire.Withdrawal{CodeAt: len(e.out.Buf), Code: codeOfFailedCheck}
	e.int16(codeNone)
	e.int64(int64(r.HighWatermark))
	if e.version >= 4 {
		e.int64(int64(r.LastStableOffset))
	}
	if e.version >= 5 {
		e.int64(int64(r.LogStartOffset))
	}
	e.encodeAbortedTxns(r.Aborted, p.read.ReadCommitted)
	if e.version >= 11 {
		e.int32(int32(p.preferredReplica()))
	}
	size := 0
	for _, region := range r.Regions {
		size += int(region.Bytes)
	}
	e.bytesLen(size)
	if hosted, ok := p.partition.(HostedPartition); ok && size > 0 {
		hosted.Traffic().CountRead(size, r.Tier, e.f.readsNearby(p))
		e.f.meter.Count(traffic.Consume, p.topic.ID, size)
	}
	tier := wire.LocalTier
	if r.Tier == partition.Remote {
		tier = wire.RemoteTier
	}
	regions := r.Regions
	r.Regions = nil
	switch err := e.out.AddRecords(regions, tier, withdrawal); {
	case errors.Is(err, wire.ErrFailedCheck):
		return codeOfFailedCheck
	case err != nil:
		e.f.h.cfg.Logger.Error("fetch failed", "error", err)
		return codeKafkaStorageError
	}
	if !e.flexible {
		return codeNone
	}
	if r.Diverging == nil {
		e.emptyTags()
		return codeNone
	}
	e.uvarint(1) // one tag: number 0, 13 bytes
	e.uvarint(0)
	e.uvarint(13)
	e.int32(int32(r.Diverging.LeaderEpoch))
	e.int64(int64(r.Diverging.EndOffset))
	e.uvarint(0)
	return codeNone
}

// encodeAbortedTxns encodes the aborted transactions, or null for read_uncommitted and for
// errors.
func (e *fetchEncoder) encodeAbortedTxns(txns []producerstate.AbortedTxn, readCommitted bool) {
	if e.version < 4 {
		return
	}
	if !readCommitted {
		if e.flexible {
			e.uvarint(0)
		} else {
			e.int32(-1)
		}
		return
	}
	e.arrayLen(len(txns))
	for _, t := range txns {
		e.int64(int64(t.ProducerID))
		e.int64(int64(t.First))
		e.emptyTags()
	}
}

// encodeCurrentLeaderTag encodes the current leader for a client that asked the wrong broker.
func (e *fetchEncoder) encodeCurrentLeaderTag(p *fetchPartition) {
	if !e.flexible {
		return
	}
	if e.version < 16 || p.image == nil || (p.code != codeNotLeaderOrFollower && p.code != codeFencedLeaderEpoch) {
		e.uvarint(0)
		return
	}
	// The leader may have changed during a long poll.
	e.f.img = e.f.h.cfg.Cluster.Image()
	if t, ok := e.f.img.TopicByID(p.key.ID); ok {
		p.topic = t
	}
	leader, epoch := e.f.h.leaderHint(e.f.call, e.f.img, p.topic, p.key.Partition, p.code)
	e.uvarint(1) // one tag: number 1, 9 bytes
	e.uvarint(1)
	e.uvarint(9)
	e.int32(int32(leader))
	e.int32(int32(epoch))
	e.uvarint(0)
	if slices.Contains(e.leaderIDs, leader) {
		return
	}
	e.leaderIDs = append(e.leaderIDs, leader)
}

// encodeLeaderEndpoints ends the response with the endpoints of the leaders named in it.
func (e *fetchEncoder) encodeLeaderEndpoints() {
	if !e.flexible {
		return
	}
	var found []endpoint
	for _, id := range e.leaderIDs {
		if b, ok := endpointOf(e.f.img, id, e.f.call.Listener); ok {
			found = append(found, b)
		}
	}
	if len(found) == 0 {
		e.uvarint(0)
		return
	}
	body := fetchEncoder{out: &wire.Out{}, flexible: true}
	body.encodeEndpoints(found)
	e.uvarint(1)
	e.uvarint(0)
	e.uvarint(len(body.out.Buf))
	e.out.Buf = append(e.out.Buf, body.out.Buf...)
}

// encodeEndpoints encodes a list of broker addresses. Like nullableString, it supports only flexible protocol versions.
func (e *fetchEncoder) encodeEndpoints(brokers []endpoint) {
	e.arrayLen(len(brokers))
	for _, b := range brokers {
		e.int32(b.id)
		e.string(b.host)
		e.int32(b.port)
		e.nullableString(b.rack)
		e.emptyTags()
	}
}

func (e *fetchEncoder) nullableString(s *string) {
	if s == nil {
		e.uvarint(0)
	} else {
		e.string(*s)
	}
}

func (e *fetchEncoder) int16(v int16) {
	e.out.Buf = binary.BigEndian.AppendUint16(e.out.Buf, uint16(v))
}

func (e *fetchEncoder) int32(v int32) {
	e.out.Buf = binary.BigEndian.AppendUint32(e.out.Buf, uint32(v))
}

func (e *fetchEncoder) int64(v int64) {
	e.out.Buf = binary.BigEndian.AppendUint64(e.out.Buf, uint64(v))
}

func (e *fetchEncoder) uvarint(v int) {
	e.out.Buf = binary.AppendUvarint(e.out.Buf, uint64(v))
}

func (e *fetchEncoder) emptyTags() {
	if e.flexible {
		e.uvarint(0)
	}
}

func (e *fetchEncoder) string(s string) {
	if e.flexible {
		e.uvarint(len(s) + 1)
	} else {
		e.int16(int16(len(s)))
	}
	e.out.Buf = append(e.out.Buf, s...)
}

func (e *fetchEncoder) arrayLen(n int) {
	if e.flexible {
		e.uvarint(n + 1)
	} else {
		e.int32(int32(n))
	}
}

func (e *fetchEncoder) bytesLen(n int) { e.arrayLen(n) }
