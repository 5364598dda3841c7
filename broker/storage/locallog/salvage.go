package locallog

import (
	"errors"
	"fmt"
	"os"
	"path"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// ErrNeedsOpen refuses a salvage until the log has been opened and closed, which settles what a crash has left.
var ErrNeedsOpen = errors.New("start the broker, follow any ERROR about this partition, and stop it with SIGTERM")

// SalvageTxnsError refuses the salvage of a log with transactions. Without a marker, aborted records could be served,
// or a transaction stay open for good.
type SalvageTxnsError struct {
	// Last is the last damage of the segment.
	Last Damage
}

func (SalvageTxnsError) Error() string {
	return "the partition has transactions, and the damage may hide the outcome of one"
}

// Salvage is a plan to give up the damaged batches of one segment. To be executed, it needs a log that has been
// closed since before the plan.
type Salvage struct {
	file *segment.Salvage
	base cluster.Offset
	// loader reads the files beside the segments. It never loads the log.
	loader loader
}

// PlanSalvage searches the segment at base, and changes nothing. It needs only FS, Dir and Identity of cfg.
func PlanSalvage(cfg Config, base cluster.Offset) (*Salvage, error) {
	s := &Salvage{base: base, loader: loader{log: newLog(cfg)}}
	next, err := s.findSegmentEnd()
	if err != nil {
		return nil, err
	}
	if s.file, err = segment.PlanSalvage(s.loader.log.location, base, next); err != nil {
		return nil, err
	}
	switch {
	case len(s.Damage()) == 0:
		return s, nil
	case next == cluster.NoOffset:
		return nil, fmt.Errorf("this is the newest segment, and its bad batch may be a torn write: %w", ErrNeedsOpen)
	case s.Damage()[0].SegmentHasTxns:
		return nil, s.txnsError()
	}
	if err := s.checkSnapshotsKnowNoTxns(next); err != nil {
		return nil, err
	}
	return s, s.loader.loadEpochs()
}

func (s *Salvage) txnsError() error { return SalvageTxnsError{Last: s.Damage()[len(s.Damage())-1]} }

// Damage returns what the salvage gives up. It is empty if the segment is sound.
func (s *Salvage) Damage() []Damage { return s.file.Damage }

// Bytes is the size of the segment's file.
func (s *Salvage) Bytes() int64 { return s.file.Bytes }

// findSegmentEnd lists the folder, and returns the segment's end offset, or NoOffset if no file proves it.
func (s *Salvage) findSegmentEnd() (cluster.Offset, error) {
	l := s.loader.log
	names, err := l.config.FS.List(l.config.Dir)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		offset, suffix, _ := segment.ParseName(name)
		switch {
		case path.Ext(name) == segment.SwapSuffix && !s.loader.isFolder(name):
			return 0, fmt.Errorf("a rewrite of this partition's segments was interrupted: %w", ErrNeedsOpen)
		case suffix == segment.SnapshotSuffix:
			l.addSnapshotOffset(offset)
		}
	}
	if next, sealed := nextSegmentBase(names, s.base); sealed {
		return next, nil
	}
	next, synced, err := s.loader.syncedSegmentEnd([]cluster.Offset{s.base}, 0)
	if !synced {
		return cluster.NoOffset, err
	}
	return next, err
}

// checkSnapshotsKnowNoTxns finds the transactions of which the segment has no sound batch. That takes a snapshot from
// after the damaged batches.
func (s *Salvage) checkSnapshotsKnowNoTxns(next cluster.Offset) error {
	l := s.loader.log
	newest := cluster.NoOffset
	for _, at := range l.snapshotOffsets() {
		if at < s.base {
			continue
		}
		producers := producerstate.New(l.config.Producers)
		err := l.loadSnapshot(producers, at)
		switch {
		case isUnusableSnapshot(err):
		case err != nil:
			return err
		case producers.KnowsTxns():
			return s.txnsError()
		default:
			newest = at
		}
	}
	if newest < next {
		return fmt.Errorf("no snapshot tells whether the partition has transactions: %w", ErrNeedsOpen)
	}
	return nil
}

// Execute carries out a plan that has Damage, and returns the name under which the original file is kept.
func (s *Salvage) Execute() (original string, _ error) {
	if err := s.unlistSegment(); err != nil {
		return "", err
	}
	return s.file.Execute(&s.loader.log.mu.epochs)
}

// unlistSegment keeps the next Open from taking the segment's new size for a loss (L14).
func (s *Salvage) unlistSegment() error {
	l := s.loader.log
	data, err := disk.ReadFile(l.config.FS, l.inventoryPath())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	l.inventory.listed, _ = parseInventory(data, l.config.Identity) // Open ignores a malformed inventory too
	return l.unlist(func(f segmentFile, _ cluster.Offset) bool { return f.base == s.base })
}
