package segment

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

var (
	// ErrChanged: something other than this process has changed a file of the log.
	ErrChanged = errors.New("a file of the log was changed")
	// ErrFileGrew is an ErrChanged that has left the segment's batches in place.
	ErrFileGrew = fmt.Errorf("%w: it is longer", ErrChanged)
	// ErrReplaced is an ErrChanged after which the file holds other bytes.
	ErrReplaced = fmt.Errorf("%w: it does not hold the batch that was written last", ErrChanged)
)

// IsFileChanged reports whether an error shows that a log's files are not as this process left
// them. The disk itself may be sound.
func IsFileChanged(err error) bool {
	return errors.Is(err, ErrChanged) || errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrExist) ||
		errors.Is(err, io.ErrUnexpectedEOF)
}

// lastBatch identifies a segment's last batch, to detect a replaced file of the same size.
type lastBatch struct {
	position int64
	base     cluster.Offset
	crc      uint32
}

// CheckFileUnchanged verifies that the .log file still has the size and last batch that this process wrote (S6). It
// does nothing while the file is open for writing.
func (s *Segment) CheckFileUnchanged() error {
	if s.FileOpen() {
		return nil
	}
	f, err := s.location.FS.OpenReadOnly(s.logName)
	if err != nil {
		return err
	}
	return errors.Join(s.checkLog(f), f.Close())
}

// checkLog verifies the .log file's size and last batch. A concurrent append may have grown the file.
func (s *Segment) checkLog(f disk.File) error {
	st := s.state()
	size, err := f.Size()
	if err != nil {
		return err
	}
	if size < st.bytes {
		return fmt.Errorf("%s: %w: it has %d bytes of %d", s.logName, ErrChanged, size, st.bytes)
	}
	if st.bytes > 0 {
		if err := s.checkLastBatch(f, st.last, size == st.bytes); err != nil {
			return err
		}
	}
	if st = s.state(); size > st.bytes && st.handle == nil {
		return fmt.Errorf("%s: %w, with %d bytes instead of %d", s.logName, ErrFileGrew, size, st.bytes)
	}
	return nil
}

// checkLastBatch passes a last batch that is unchanged or has a bad block, which costs only its offsets. Otherwise the
// file was replaced.
func (s *Segment) checkLastBatch(f disk.File, last lastBatch, sameSize bool) error {
	b := make(recordbatch.Batch, recordbatch.HeaderBytes)
	_, readErr := readAtLeast(f, b, last.position, len(b))
	if readErr != nil && !isUnreadable(readErr) {
		return fmt.Errorf("%s: %w", s.logName, readErr)
	}
	if readErr == nil && b.BaseOffset() == last.base && b.CRC() == last.crc {
		return nil
	}
	if sameSize {
		if err := s.findDamageIn(f, last.position); err != nil {
			return err
		}
		if _, damaged := damageAt(s.Damage(), last.position); damaged {
			return nil
		}
	}
	if readErr != nil { // EIO does not show that the file was changed
		return nil
	}
	return fmt.Errorf("%s: %w", s.logName, ErrReplaced)
}

// verifyTxnIndexChecksum verifies the transaction index file's checksum. Unlike in the other indexes, a lookup cannot
// detect a wrong entry.
func (s *Segment) verifyTxnIndexChecksum(f disk.File) error {
	st, sum := s.state(), crc32.NewIEEE()
	if st.txnSum == 0 {
		return nil
	}
	_, err := io.Copy(sum, io.NewSectionReader(f, 0, int64(st.txnCount)*TxnEntryBytes))
	if err == nil && sum.Sum32() != st.txnSum {
		return &CorruptError{s.txnName, 0, ErrChanged}
	}
	return err
}

// verifyCachedHandle checks that a cached .log or transaction index file was not changed externally. It checks each
// handle on first use, and again after sending from the file has failed.
func (s *Segment) verifyCachedHandle(name string, h *disk.Handle) error {
	checked, check := &s.checkedLog, s.checkLog
	if name == s.txnName {
		checked, check = &s.checkedTxns, s.verifyTxnIndexChecksum
	} else if name != s.logName {
		return nil
	}
	if checked.Load() == h && h.Failed() == nil {
		return nil
	}
	err := check(h.File())
	if err == nil {
		checked.Store(h)
	}
	return err
}
