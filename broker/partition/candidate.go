package partition

import (
	"strandline/internal/cluster"
	"strandline/metadata/longestlog"
)

// DescribeForElection describes the log of a leaderless partition, and starts to raise its log start offset if q asks
// for that. It returns false until the replica has the role that q names. The caller checks for lost segments.
func (p *Partition) DescribeForElection(q longestlog.Question) (longestlog.Log, bool) {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if r := p.role.Load(); r.LeaderEpoch != q.LeaderEpoch || r.Leader != cluster.NoBroker || r.elected {
		return longestlog.Log{}, false
	}
	log := longestlog.Log{
		Known:           true,
		Start:           p.log.StartOffset(),
		End:             p.log.EndOffset(),
		TombstonesBelow: p.log.CompactedTombstonesBelow(),
	}
	epochs := p.log.raw().Epochs().Range(log.Start, log.End).Entries()
	for _, e := range epochs[max(0, len(epochs)-longestlog.EpochsMax):] {
		log.Epochs = append(log.Epochs, longestlog.Epoch(e))
	}
	if log.Start < q.LogStart && q.LogStart <= log.End {
		p.requestLogStart(q.LogStart)
	}
	return log, true
}
