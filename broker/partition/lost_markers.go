package partition

import (
	"fmt"
	"slices"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// TxnsOpenSinceCut returns the open transactions that began before the latest cut, and so may have lost their markers.
// The replica must lead in the given epoch.
func (p *Partition) TxnsOpenSinceCut(epoch cluster.LeaderEpoch) ([]producerstate.OpenTxn, error) {
	if _, err := p.requireLeader(epoch); err != nil {
		return nil, err
	}
	if count, oldest := p.OpenTxns(); count == 0 || !p.checks.mayHaveLostMarker(oldest) {
		return nil, nil // without a wait for the disk
	}
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	return slices.DeleteFunc(p.log.Producers().OpenTxns(), func(t producerstate.OpenTxn) bool {
		return !p.checks.mayHaveLostMarker(t)
	}), nil
}

// mayHaveLostMarker reports whether a transaction of this cluster began before the latest cut. It needs no lock.
func (pc *producerChecks) mayHaveLostMarker(t producerstate.OpenTxn) bool {
	r := pc.role.Load()
	if r.CutEpoch == 0 || r.Mirror || t.Mirrored() || pc.attached() {
		return false
	}
	_, cut, ok := pc.log.EpochEnd(r.CutEpoch - 1)
	return ok && t.First < cut
}

// EndHangingTxn writes the marker of a transaction from TxnsOpenSinceCut. It fails with ErrTxnChanged if the producer
// has written since, or a marker has come.
//
// It does not wait for followers: readers see the marker only below the high watermark, and a next leader that lacks
// it finds the transaction open again.
func (p *Partition) EndHangingTxn(epoch cluster.LeaderEpoch, t producerstate.OpenTxn, commit bool) error {
	// The marker keeps both epochs, so it fences neither the producer nor its coordinator.
	req := Marker{
		ProducerID:       t.ProducerID,
		ProducerEpoch:    t.ProducerEpoch,
		CoordinatorEpoch: max(t.CoordinatorEpoch, 0),
		Commit:           commit,
	}.Request(p.cfg.Now().UnixMilli())
	req.CurrentLeaderEpoch = epoch
	req.RequiredAcks = 0
	req.ends = &t
	if _, _, err := p.Append(req); err != nil {
		return err
	}
	p.FlushSoon()
	return nil
}

// checkLostMarker keeps a transactional batch or marker from deciding another transaction than its own (P23).
func (pc *producerChecks) checkLostMarker(req *AppendRequest, b recordbatch.Batch) error {
	if !b.IsControl() {
		return pc.checkEarlierTxnEnded(b.ProducerID(), b.ProducerEpoch())
	}
	t, open := pc.log.Producers().OpenTxn(b.ProducerID())
	if req.ends != nil && (!open || t.First != req.ends.First || t.Last != req.ends.Last) {
		return ErrTxnChanged
	}
	if !open || !pc.mayHaveLostMarker(t) {
		return nil
	}
	marker, _, err := b.Marker()
	commit := marker.Type == recordbatch.ControlCommit
	if err == nil && b.ProducerEpoch().EndsLaterTxn(t.ProducerEpoch, commit, req.TxnVersion) {
		return lostMarkerError(t)
	}
	return err
}

// checkEarlierTxnEnded refuses a producer's new epoch while its transaction from before a cut is open (P23).
func (pc *producerChecks) checkEarlierTxnEnded(id cluster.ProducerID, epoch cluster.ProducerEpoch) error {
	t, open := pc.log.Producers().OpenTxn(id)
	if open && epoch > t.ProducerEpoch && pc.mayHaveLostMarker(t) {
		return lostMarkerError(t)
	}
	return nil
}

func lostMarkerError(t producerstate.OpenTxn) error {
	return fmt.Errorf("%w: the transaction of producer %d at offset %d may have lost its marker, and must end first",
		producerstate.ErrUnverified, t.ProducerID, t.First)
}
