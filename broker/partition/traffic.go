package partition

import "sync/atomic"

// Traffic counts the bytes of record batches that clients have exchanged with a
// replica since it was opened. The request handlers add to it.
type Traffic struct{ In, Out atomic.Int64 }

// Traffic returns the replica's counters.
func (p *Partition) Traffic() *Traffic { return &p.traffic }

// RemoteBytes is the size of the partition's live segments in the remote tier.
func (p *Partition) RemoteBytes() int64 {
	if p.cfg.Remote == nil {
		return 0
	}
	return p.cfg.Remote.LiveBytes(p.cfg.TopicPartition)
}
