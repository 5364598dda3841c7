package partition

import (
	"bytes"
	"fmt"

	"strandline/broker/bucket/bundle"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/planted"
)

// Forwarded accompanies batches that Prepare has already validated on the receiving broker, which may not be the
// leader.
type Forwarded struct {
	Arrival ArrivalPosition
	// Bundled locates the batches in a bundle object, from which followers can read them. Spans is nil if there is none.
	Bundled bundle.Location
}

// ArrivalPosition is the end of the receiving replica's log when a batch arrived there.
type ArrivalPosition struct {
	End       cluster.Offset      // NoOffset: not checked
	LastEpoch cluster.LeaderEpoch // NoLeaderEpoch in an empty log
}

// PreparedAppend is a client's append in its stored form.
type PreparedAppend struct {
	Records                []byte // a copy
	Arrival                ArrivalPosition
	Upgraded, Recompressed int // as in AppendResult
}

// Prepare checks and converts a client's records as Append would, in any role. The leader
// then stores the result unchanged, apart from the header.
func (p *Partition) Prepare(req AppendRequest) (PreparedAppend, error) {
	if err := p.checkOnline(); err != nil {
		return PreparedAppend{}, err
	}
	end := p.log.EndOffset()
	at := ArrivalPosition{End: end, LastEpoch: p.lastRecordEpoch(p.log.StartOffset(), end)}
	s := appendBufferPool.Get().(*appendBuffers)
	defer s.free()
	form, err := batchValidator{p.name, p.cfg.Now}.validateAndConvert(req, p.settings.Load(), s)
	return PreparedAppend{
		Records:      bytes.Clone(form.records),
		Arrival:      at,
		Upgraded:     form.upgraded,
		Recompressed: form.recompressed,
	}, err
}

// checkForwardedOrder refuses a bucket topic's batch that may have arrived out of order (P17, P18).
func (pc *producerChecks) checkForwardedOrder(req *AppendRequest, b recordbatch.Batch) error {
	if f := req.Forwarded; f != nil && f.Arrival.End >= 0 && b.IsTransactional() &&
		!planted.On(planted.BatchAfterItsMarker) {
		// Assume a marker at the start of this leader epoch, since earlier markers may be known only from a producer
		// snapshot.
		afterMarker := max(pc.role.Load().epochStart, pc.log.Producers().OffsetAfterLastMarker(b.ProducerID()))
		if pc.commonPrefixEnd(f.Arrival) < afterMarker {
			return fmt.Errorf("%w: it may have arrived before the last marker of producer %d",
				producerstate.ErrSendAgain, b.ProducerID())
		}
	}
	if req.Forwarded == nil && !pc.everBucket.Load() {
		return nil
	}
	return pc.newcomers.Check(pc.log.Producers(), b, pc.cfg.Now())
}

// commonPrefixEnd returns the offset up to which the forwarding broker's log matched this log, or NoOffset.
func (pc *producerChecks) commonPrefixEnd(a ArrivalPosition) cluster.Offset {
	if a.LastEpoch < 0 {
		return a.End
	}
	if found, end, ok := pc.log.EpochEnd(a.LastEpoch); ok && found == a.LastEpoch {
		return min(a.End, end)
	}
	return cluster.NoOffset
}
