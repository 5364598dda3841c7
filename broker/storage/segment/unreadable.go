package segment

import (
	"errors"
	"fmt"
	"io"
	"syscall"

	"strandline/internal/disk"
)

// blockBytes is the unit in which the page cache fails to read a file.
const blockBytes = 4096

func isUnreadable(err error) bool { return errors.Is(err, disk.ErrUnreadable) }

// readAtLeast fills p from a .log file. It returns fewer bytes if an unreadable block lies past the first need bytes,
// so reading ahead never blames a sound batch. It returns disk.ErrUnreadable if those bytes give EIO twice.
func readAtLeast(src io.ReaderAt, p []byte, position int64, need int) (int, error) {
	n, err := src.ReadAt(p, position)
	if !errors.Is(err, syscall.EIO) {
		return n, shortReadError(n, len(p), position, err)
	}
	if n >= need {
		return n, nil
	}
	err = readFull(src, p[:need], position)
	if errors.Is(err, syscall.EIO) {
		return 0, fmt.Errorf("%w: %w", disk.ErrUnreadable, err)
	}
	return need, err
}

// logReadError makes a *CorruptError of an unreadable batch, so that it is treated like one with wrong bytes.
func logReadError(name string, position int64, err error) error {
	if isUnreadable(err) {
		return &CorruptError{name, position, err}
	}
	return fmt.Errorf("%s: %w", name, err)
}

// findUnreadable searches the file if the reader of a Region has met EIO, which a sender has no other way to report.
func (s *Segment) findUnreadable(h *disk.Handle) error {
	cause := h.Failed()
	if !errors.Is(cause, syscall.EIO) {
		return nil
	}
	s.searchingDamage.Lock()
	defer s.searchingDamage.Unlock()
	if h.Failed() == nil { // another reader has searched meanwhile
		return nil
	}
	if err := s.findDamageLocked(h.File()); err != nil {
		return fmt.Errorf("%s: %w, and then %w", s.logName, cause, err)
	}
	h.ClearFailure()
	return nil
}

// recoverIfUnreadable turns EIO from reading an index into ErrNeedsRecovery.
func recoverIfUnreadable(name string, err error) error {
	if errors.Is(err, syscall.EIO) {
		return needsRecovery(name, "%v", err)
	}
	return err
}
