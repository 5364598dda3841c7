package partition

import (
	"slices"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// Marker ends a producer's transaction in one partition.
type Marker struct {
	ProducerID       cluster.ProducerID
	ProducerEpoch    cluster.ProducerEpoch
	CoordinatorEpoch int32
	Commit           bool
	// TxnVersion is the transaction's version. From 2 on, ProducerEpoch is above the
	// epoch of the transaction's records.
	TxnVersion int16
}

// Request returns the AppendRequest that writes the marker, with a timestamp in milliseconds. The append may use
// reserved disk space. By the time it is acknowledged, the last stable offset reflects the marker.
//
// A marker may be repeated. ErrInvalidProducerEpoch and ErrCoordinatorFenced are final:
// the partition has seen a later producer epoch or coordinator.
func (m Marker) Request(timestamp int64) AppendRequest {
	control := recordbatch.Marker{Type: recordbatch.ControlAbort, CoordinatorEpoch: m.CoordinatorEpoch}
	if m.Commit {
		control.Type = recordbatch.ControlCommit
	}
	options := recordbatch.Options{Producer: &recordbatch.Producer{ID: m.ProducerID, Epoch: m.ProducerEpoch}}
	return AppendRequest{
		Records:            recordbatch.NewMarkerBatch(options, timestamp, control),
		TxnVersion:         m.TxnVersion,
		CurrentLeaderEpoch: cluster.NoLeaderEpoch,
		RequiredAcks:       -1,
		Origin:             FromCoordinator,
	}
}

// AppendMarker appends a marker under any leader epoch; see Marker.Request.
func (p *Partition) AppendMarker(m Marker) (*PendingAck, error) {
	_, ack, err := p.Append(m.Request(p.cfg.Now().UnixMilli()))
	return ack, err
}

// BeginVerification must be called before appending a transactional batch (P12). If the guard's Needed is true, the
// caller confirms the transaction with its coordinator and then appends with the guard. That append fails with
// ErrUnverified if a marker was written or a leader was elected in between.
func (p *Partition) BeginVerification(w producerstate.TxnWrite) (producerstate.VerificationGuard, error) {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if _, err := p.requireLeader(cluster.NoLeaderEpoch); err != nil ||
		(!w.Adds && !p.settings.Load().VerifyTransactions) {
		return producerstate.VerificationGuard{}, err
	}
	return p.checks.beginVerification(w)
}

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
