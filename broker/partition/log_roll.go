package partition

import (
	"context"

	"strandline/internal/cluster"
)

// Roll seals the active segment unless it is empty.
func (p *Partition) Roll() error {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if err := p.checkOnline(); err != nil {
		return err
	}
	rolled, err := p.log.Roll()
	return p.afterRoll(rolled, err)
}

// RollIfDue seals the active segment if segment.ms has passed, or if all its records are already uploaded or deleted.
// The second rule lets a follower roll at the same offset as an idle leader.
func (p *Partition) RollIfDue() error {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if err := p.checkOnline(); err != nil {
		return err
	}
	if p.remoteEnd() == p.log.EndOffset() {
		return p.afterRoll(p.log.Roll())
	}
	rolled, err := p.log.RollIfDue(p.cfg.Now())
	return p.afterRoll(rolled, err)
}

func (p *Partition) afterRoll(rolled bool, err error) error {
	if err != nil {
		return p.handleLogError(err)
	}
	if rolled {
		p.cfg.OnChange()
		p.FlushSoon()
	}
	return nil
}

// SealAndSync puts all records into sealed, durable segments. No recovery then takes their damage for a torn write.
func (p *Partition) SealAndSync(ctx context.Context) error {
	if err := p.Roll(); err != nil {
		return err
	}
	return p.flushOnce(ctx)
}

// SealForImport seals the active segment before a locally compacted log is uploaded, and returns the log end offset and
// leader epoch. Once it returns, no compaction that began before the import was due can change the log (P15).
func (p *Partition) SealForImport() (cluster.Offset, cluster.LeaderEpoch, error) {
	p.structure.Lock()
	defer p.structure.Unlock()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	r, err := p.requireLeader(cluster.NoLeaderEpoch)
	if err != nil {
		return cluster.NoOffset, cluster.NoLeaderEpoch, err
	}
	return p.log.EndOffset(), r.LeaderEpoch, p.afterRoll(p.log.Roll())
}
