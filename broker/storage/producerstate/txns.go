package producerstate

import (
	"cmp"
	"slices"
	"time"

	"strandline/internal/cluster"
)

// MirroredBit is set in the producer id of every batch that a mirror has copied from another cluster. No local producer
// gets such an id, so its batches are never taken for duplicates of mirrored ones.
//
// If the source was once a mirror too, two of its ids may become one. That is harmless: mirrored sequence numbers are
// never checked, and the source ended all mirrored transactions before its own producers wrote.
const MirroredBit cluster.ProducerID = 1 << 52

// OpenTxn is a transaction that has records in the partition and no marker yet.
type OpenTxn struct {
	ProducerID       cluster.ProducerID
	ProducerEpoch    cluster.ProducerEpoch
	CoordinatorEpoch int32          // of the producer's last marker
	First, Last      cluster.Offset // the offsets of its first and latest record
	// Since is when this process first saw the transaction.
	Since time.Time
}

// Mirrored reports whether a mirror copied the transaction from another cluster.
func (t OpenTxn) Mirrored() bool { return t.ProducerID&MirroredBit != 0 }

// UnstableTxns is a copy of the transactions that limit the last stable offset. It lets that offset be computed while
// an append is using the Manager.
type UnstableTxns struct {
	Open   int
	Oldest OpenTxn // if Open > 0
	ended  []EndedTxn
}

// CopyUnstableTxns overwrites u with the present transactions.
func (m *Manager) CopyUnstableTxns(u *UnstableTxns) {
	u.Open = len(m.open)
	u.Oldest = OpenTxn{}
	u.ended = append(u.ended[:0], m.ended...)
	if u.Open > 0 {
		u.Oldest = m.describeTxn(m.open[0])
	}
}

// OpenTxns returns the open transactions, oldest first.
func (m *Manager) OpenTxns() (all []OpenTxn) {
	for _, t := range m.open {
		all = append(all, m.describeTxn(t))
	}
	return all
}

// OpenTxn returns a producer's open transaction, if it has one.
func (m *Manager) OpenTxn(id cluster.ProducerID) (OpenTxn, bool) {
	p := m.producers[id]
	if p == nil {
		return OpenTxn{}, false
	}
	i, open := slices.BinarySearchFunc(m.open, openTxn{first: p.txnFirst, producer: id}, compareOpenTxns)
	if !open {
		return OpenTxn{}, false
	}
	return m.describeTxn(m.open[i]), true
}

func (m *Manager) describeTxn(t openTxn) OpenTxn {
	e := m.producers[t.producer].entry()
	return OpenTxn{t.producer, e.ProducerEpoch, e.CoordinatorEpoch, t.first, e.LastOffset, t.since}
}

// LastStableOffset returns the last stable offset for a high watermark (S5).
func (u *UnstableTxns) LastStableOffset(hw cluster.Offset) cluster.Offset {
	stable := hw
	if u.Open > 0 {
		stable = min(stable, u.Oldest.First)
	}
	for i := range u.ended {
		if e := &u.ended[i]; e.Last >= hw {
			return min(stable, e.First)
		}
	}
	return stable
}

// FirstUndecidedOffset is the first offset of the earliest open transaction.
func (m *Manager) FirstUndecidedOffset() (cluster.Offset, bool) {
	if len(m.open) == 0 {
		return cluster.NoOffset, false
	}
	return m.open[0].first, true
}

// AdvanceHighWatermark forgets the ended transactions whose markers are below hw: they no longer hold back the last
// stable offset.
func (m *Manager) AdvanceHighWatermark(hw cluster.Offset) {
	if len(m.ended) == 0 {
		return
	}
	m.ended = slices.DeleteFunc(m.ended, func(e EndedTxn) bool { return e.Last < hw })
}

// DropTxns forgets the open transactions for which shouldDrop returns true.
func (m *Manager) DropTxns(shouldDrop func(id cluster.ProducerID, first cluster.Offset) bool) {
	m.open = slices.DeleteFunc(m.open, func(t openTxn) bool {
		if !shouldDrop(t.producer, t.first) {
			return false
		}
		m.producers[t.producer].txnFirst = cluster.NoOffset
		return true
	})
}

// AppendOverlapping appends to dst the aborted transactions in index that overlap [from, to). index must be sorted by
// marker offset. complete is true if no transaction in a later index can overlap the range.
func AppendOverlapping(dst, index []AbortedTxn, from, to cluster.Offset) (_ []AbortedTxn, complete bool) {
	i, _ := slices.BinarySearchFunc(index, from, func(t AbortedTxn, o cluster.Offset) int {
		return cmp.Compare(t.Last, o)
	})
	for _, t := range index[i:] {
		if t.First < to {
			dst = append(dst, t)
		}
		if t.LastStableOffset >= to {
			return dst, true
		}
	}
	return dst, false
}

func (m *Manager) openTxn(t openTxn) {
	// Insert in offset order. Appending would not do, because a snapshot lists its transactions by producer id.
	i, _ := slices.BinarySearchFunc(m.open, t, compareOpenTxns)
	m.open = slices.Insert(m.open, i, t)
}

func (m *Manager) closeTxn(e EndedTxn) {
	t := openTxn{first: e.First, producer: e.ProducerID}
	if i, ok := slices.BinarySearchFunc(m.open, t, compareOpenTxns); ok {
		m.open = slices.Delete(m.open, i, i+1)
	}
	i, _ := slices.BinarySearchFunc(m.ended, e, func(a, b EndedTxn) int { return cmp.Compare(a.First, b.First) })
	m.ended = slices.Insert(m.ended, i, e)
}

// stableOffsetExcluding returns the first offset of the earliest open transaction of any producer but id. If there is
// none, it returns fallback.
func (m *Manager) stableOffsetExcluding(id cluster.ProducerID, fallback cluster.Offset) cluster.Offset {
	for _, t := range m.open {
		if t.producer != id {
			return t.first
		}
	}
	return fallback
}

func compareOpenTxns(a, b openTxn) int {
	return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.producer, b.producer))
}

// KnowsTxns reports whether a known producer has begun or ended a transaction.
func (m *Manager) KnowsTxns() bool {
	for _, p := range m.producers {
		if p.txnFirst != cluster.NoOffset || p.coordinatorEpoch != NoCoordinatorEpoch {
			return true
		}
	}
	return false
}
