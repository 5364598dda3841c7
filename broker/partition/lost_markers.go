package partition

import (
	"slices"

	"strandline/broker/storage/producerstate"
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
