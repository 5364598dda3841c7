package partition

import (
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

// Producers describes the producers that the replica remembers, by id, in any role.
func (p *Partition) Producers() ([]producerstate.Entry, error) {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if err := p.checkOnline(); err != nil {
		return nil, err
	}
	return p.log.Producers().Entries(), nil
}

// LastWriteByProducer returns each known producer's last write, on leaders and
// followers. Compaction must keep those batches.
func (p *Partition) LastWriteByProducer() (map[cluster.ProducerID]producerstate.Entry, error) {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if err := p.checkOnline(); err != nil {
		return nil, err
	}
	entries := p.log.Producers().Entries()
	out := make(map[cluster.ProducerID]producerstate.Entry, len(entries))
	for _, e := range entries {
		out[e.ProducerID] = e
	}
	return out, nil
}

// HighestEpochAndProducerID returns the log's latest leader epoch and its highest producer id
// below a bound, whatever the replica's role. Each is -1 if there is none.
func (p *Partition) HighestEpochAndProducerID(below cluster.ProducerID) (cluster.LeaderEpoch, cluster.ProducerID) {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	epoch, producer := cluster.NoLeaderEpoch, cluster.ProducerID(-1)
	if latest, ok := p.log.LatestEpoch(); ok {
		epoch = latest.Epoch
	}
	for _, e := range p.log.Producers().Entries() {
		if e.ProducerID < below {
			producer = max(producer, e.ProducerID)
		}
	}
	return epoch, producer
}
