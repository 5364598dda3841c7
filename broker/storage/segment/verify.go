package segment

import (
	"errors"
	"hash/crc32"
	"io"
	"os"
	"syscall"

	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

// Summary holds the facts in a segment's indexes that only a full scan could verify.
// The log stores it separately, to detect damaged indexes.
type Summary struct {
	Base            cluster.Offset
	Bytes           int64
	Max             TimeEntry
	AbortedChecksum uint32
}

// Summary returns the segment's Summary. If the indexes are unverified or unreadable it returns the zero value, which
// matches no non-empty segment.
func (s *Segment) Summary() Summary {
	if s.CheckForLostTxnIndex() != nil {
		return Summary{}
	}
	sum, err := s.summary()
	if err != nil || s.timeIndexSuspect.Load() || s.TxnIndexSuspect() {
		return Summary{}
	}
	return sum
}

func (s *Segment) summary() (Summary, error) {
	st := s.state()
	txns, err := s.Aborted()
	return Summary{s.base, st.bytes, TimeEntry{st.maxTimestamp, st.offsetOfMaxTimestamp}, txnIndexChecksum(txns)}, err
}

func txnIndexChecksum(txns []producerstate.AbortedTxn) uint32 {
	return crc32.ChecksumIEEE(encodeTxns(txns))
}

var errTimeIndexMismatch = errors.New("time index does not match the batches")

// Verify checks a newly opened segment's indexes against its stored summary, ignoring a summary of different segment
// contents. On a mismatch, a sealed segment rebuilds its indexes, now or at first use, and an active one returns
// ErrNeedsRecovery.
func (s *Segment) Verify(stored Summary) error {
	got, err := s.summary()
	if err != nil && !s.TxnIndexDamaged(err) {
		return err
	}
	s.mu.Lock()
	s.mu.txnSum = got.AbortedChecksum
	s.mu.Unlock()
	st := s.state()
	known := got.Bytes > 0 && stored.Base == got.Base && stored.Bytes == got.Bytes
	if !known {
		stored = Summary{} // any aborted transaction is then in doubt
	}
	s.txnIndexSuspect.Store(err != nil || got.AbortedChecksum != stored.AbortedChecksum)
	s.summaryMissing = !known && got.Bytes > 0
	if !st.sealed {
		if err := s.CheckForLostTxnIndex(); err != nil {
			return err
		}
	}
	switch {
	case !st.sealed && s.TxnIndexSuspect():
		return needsRecovery(s.txnName, "no stored checksum confirms it")
	case known && got.Max == stored.Max:
		s.timeIndexSuspect.Store(false)
	case known:
		return s.repairTimeIndex()
	case !st.sealed: // appends would build on a wrong maximum
		return s.VerifyMaxTimestamp()
	}
	return nil
}

// SummaryMissing reports whether Verify got no summary of these batches.
func (s *Segment) SummaryMissing() bool { return s.summaryMissing }

// TxnIndexSuspect reports whether the transaction index must be compared with the
// batches before it is used.
func (s *Segment) TxnIndexSuspect() bool { return s.txnIndexSuspect.Load() && !s.TxnIndexVerified() }

// CheckForLostTxnIndex scans a segment for transaction markers, once, if it has neither a stored summary nor aborted
// transactions. If it finds any, the transaction index may have been lost and is marked as suspect.
func (s *Segment) CheckForLostTxnIndex() error {
	if !s.summaryMissing || s.markersSought.Load() || s.TxnIndexVerified() || s.TxnIndexSuspect() {
		return nil
	}
	found := false
	err := s.Headers(s.base, func(h Header) bool {
		found = h.Control
		return !found
	})
	if err != nil && !errors.As(err, new(*CorruptError)) { // reads of a damaged batch will report it
		return err
	}
	s.txnIndexSuspect.Store(found)
	s.markersSought.Store(true)
	return nil
}

// VerifyMaxTimestamp verifies the segment's maximum timestamp against the batches, unless a stored Summary or an
// earlier call has confirmed it. It reads only the batch headers from the last time index entry on, which are few if
// timestamps increase.
func (s *Segment) VerifyMaxTimestamp() error {
	if !s.timeIndexSuspect.Load() {
		return nil
	}
	s.checkingTimes.Lock()
	defer s.checkingTimes.Unlock()
	if !s.timeIndexSuspect.Load() {
		return nil
	}
	last, greatest := s.openedWith, s.state().maxTimestamp
	found, exceeded := last.Timestamp == noTimestamp, false
	err := s.Headers(last.Offset, func(h Header) bool {
		found = found || last.describes(h)
		exceeded = h.MaxTimestamp > greatest
		return found && !exceeded
	})
	if err == nil && (!found || exceeded) {
		return s.repairTimeIndex()
	}
	return s.finishTimeCheck(err)
}

func (e TimeEntry) describes(h Header) bool { return e == TimeEntry{h.MaxTimestamp, h.Next - 1} }

func (s *Segment) repairTimeIndex() error {
	if !s.state().sealed {
		return needsRecovery(s.timeName, "%v", errTimeIndexMismatch)
	}
	return s.finishTimeCheck(s.Reindex(&CorruptError{s.timeName, 0, errTimeIndexMismatch}))
}

// finishTimeCheck records the outcome of a time index check. A damaged batch counts as
// checked: readers of that batch get the error, and retention must go on.
func (s *Segment) finishTimeCheck(err error) error {
	if err != nil && !errors.As(err, new(*CorruptError)) {
		return err
	}
	s.timeIndexSuspect.Store(false)
	return nil
}

// verifyTimeEntry compares a time index entry with its batch (S2).
func (v *view) verifyTimeEntry(e TimeEntry) error {
	h, ok, err := v.findBatch(e.Offset)
	if err == nil && (!ok || !e.describes(h)) {
		return &CorruptError{v.s.timeName, 0, errTimeIndexMismatch}
	}
	return err
}

// indexError converts the error from a truncated, deleted or unreadable index file to a *CorruptError, so that the
// index is rebuilt. Other errors are disk failures and are returned unchanged.
func indexError(name string, err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.EIO) {
		return &CorruptError{name, 0, err}
	}
	return err
}
