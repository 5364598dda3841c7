package partition

import (
	"bytes"

	"strandline/broker/bucket/bundle"
	"strandline/internal/cluster"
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
	Expired                ExpiredBatch
}

// Prepare checks and converts a client's records as Append would, in any role. The leader
// then stores the result unchanged, apart from the header.
func (p *Partition) Prepare(req AppendRequest) (PreparedAppend, error) {
	if err := p.checkOnline(); err != nil {
		return PreparedAppend{}, err
	}
	end := p.log.EndOffset()
	at := ArrivalPosition{End: end, LastEpoch: p.lastRecordEpoch(p.log.StartOffset(), end)}
	correction := p.clockCorrection(req)
	s := appendBufferPool.Get().(*appendBuffers)
	defer s.free()
	settings := p.settings.Load()
	form, err := batchValidator{p.name, p.cfg.Now().Add(correction)}.validateAndConvert(req, settings, s)
	req.Records = form.records
	return PreparedAppend{
		Records:      bytes.Clone(form.records),
		Arrival:      at,
		Upgraded:     form.upgraded,
		Recompressed: form.recompressed,
		Expired:      p.findExpiredBatch(req, settings),
	}, err
}
