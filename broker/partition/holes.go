package partition

import (
	"fmt"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// firstLocalReadOffset returns the first offset that is read from the local log. That is
// LocalLogStartOffset or the floor, unless a later segment was lost and the tier has it.
func (p *Partition) firstLocalReadOffset() cluster.Offset {
	from := max(p.log.LocalStartOffset(), p.tierOnlyBelow())
	holes := p.log.Lost()
	if len(holes) == 0 {
		return from
	}
	remoteEnd := p.remoteEnd()
	for _, hole := range holes {
		if hole.From < remoteEnd {
			from = max(from, min(hole.To, remoteEnd))
		}
	}
	return from
}

// offsetNotFoundError is the error of a read that found its offset in neither tier. Inside the
// log it is retriable: ErrOffsetOutOfRange would make the consumer reset its position.
func (p *Partition) offsetNotFoundError(offset cluster.Offset) error {
	if b := p.bounds(); offset < b.start || offset > b.end {
		return p.outOfRange(offset, b)
	}
	return fmt.Errorf("%s: %w: no segment holds offset %d at the moment", p.name, ErrRemote, offset)
}

// reportHole logs the offsets below the first local segment that are not remote.
func (p *Partition) reportHole() {
	compacted := p.log.Compacted() && !p.continuesTier() || p.importing()
	if local, end := p.log.LocalStartOffset(), p.remoteEnd(); end < local && !compacted {
		p.cfg.Logger.Error("records are missing before the first local segment; consumers skip them",
			"partition", p.name, "from", end, "to", local-1,
			"remedy", "if a backup has the segment files, stop the broker and copy them into the partition's folder")
	}
}

// ChangedRange returns the offsets that a closed replica lost through changed files,
// ignoring those in the tier.
func (p *Partition) ChangedRange() (locallog.MissingRange, error) {
	return p.log.log.Load().ChangedRange(max(p.log.StartOffset(), p.remoteEnd()))
}
