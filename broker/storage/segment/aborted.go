package segment

import (
	"sort"

	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

// txnIndexEntriesPerRead is how many entries of a transaction index file one read takes.
const txnIndexEntriesPerRead = 120

// AppendAborted appends to dst the segment's aborted transactions that overlap [from, to). complete is true if later
// segments cannot have any. It searches the transaction index without reading all of it.
func (s *Segment) AppendAborted(
	dst []producerstate.AbortedTxn, from, to cluster.Offset,
) (_ []producerstate.AbortedTxn, complete bool, err error) {
	st := s.state()
	if st.txnCount == 0 || !st.sealed || st.txns != nil {
		dst, complete = producerstate.AppendOverlapping(dst, st.txns, from, to)
		return dst, complete, nil
	}
	h, err := s.openCached(s.txnName)
	if err != nil {
		return nil, false, indexError(s.txnName, err)
	}
	defer h.Release()
	buf := make([]byte, min(st.txnCount, txnIndexEntriesPerRead)*TxnEntryBytes)
	read := func(first, count int) (txns []producerstate.AbortedTxn) {
		data := buf[:min(count, st.txnCount-first)*TxnEntryBytes]
		if err == nil {
			err = indexError(s.txnName, readFull(h.File(), data, int64(first)*TxnEntryBytes))
		}
		if err == nil {
			txns, err = ParseTxnIndex(data, s.txnName)
		}
		return txns
	}
	page := sort.Search((st.txnCount-1)/txnIndexEntriesPerRead, func(page int) bool {
		last := read((page+1)*txnIndexEntriesPerRead-1, 1)
		return err != nil || last[0].Last >= from
	})
	for at := page * txnIndexEntriesPerRead; at < st.txnCount && !complete && err == nil; at += txnIndexEntriesPerRead {
		dst, complete = producerstate.AppendOverlapping(dst, read(at, txnIndexEntriesPerRead), from, to)
	}
	return dst, complete, err
}

// DecidedBelow returns the offset below which all transactions end in this segment or earlier, or false if
// SetDecidedBelow was not called.
func (s *Segment) DecidedBelow() (cluster.Offset, bool) {
	stored := s.decidedBelow.Load()
	return cluster.Offset(stored - 1), stored > 0
}

// SetDecidedBelow records that every transaction that begins below an offset has its
// marker in this sealed segment or an earlier one.
func (s *Segment) SetDecidedBelow(o cluster.Offset) { s.decidedBelow.Store(int64(o) + 1) }
