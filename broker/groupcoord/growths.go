package groupcoord

import (
	"slices"
	"sync"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// growth is a group.Growth with its place among those that this broker has seen. The first has the number 1.
type growth struct {
	group.Growth
	number int64
}

// pendingGrowths holds, for each loaded offsets partition, the growths whose start offsets are not all committed yet.
// It is not stored, so a coordinator misses a growth that comes while it loads, and forgets one when it moves.
// Its methods may be called from several goroutines at once.
type pendingGrowths struct {
	mu          sync.Mutex
	last        int64
	byPartition map[int32][]growth // oldest first
}

// takesStartOffsets is false while a mirror or a recovery may bring offsets for a topic. Neither replaces a stored 0.
func takesStartOffsets(img *image.Image, t *image.Topic) bool {
	return !t.ReadOnly() && t.Hold == cluster.NoHold && !img.Recovering() && !img.RestoreAwaitsRecovery()
}

// add notes the growths of a metadata change.
func (p *pendingGrowths) add(d *image.Delta) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range d.Topics {
		if c.Old == nil || c.New == nil || len(c.New.Partitions) <= len(c.Old.Partitions) {
			continue
		}
		if !takesStartOffsets(d.From, c.Old) || !takesStartOffsets(d.To, c.New) {
			continue
		}
		p.last++
		added := group.Growth{
			Topic:   c.New.Name,
			TopicID: c.New.ID,
			First:   int32(len(c.Old.Partitions)),
			End:     int32(len(c.New.Partitions)),
		}
		for partition, growths := range p.byPartition {
			p.byPartition[partition] = append(growths, growth{added, p.last})
		}
	}
}

// of returns the pending growths of an offsets partition, oldest first. The caller must not change them.
func (p *pendingGrowths) of(partition int32) []growth {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clip(p.byPartition[partition])
}

// partitions lists the offsets partitions that have pending growths.
func (p *pendingGrowths) partitions() (partitions []int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for partition, growths := range p.byPartition {
		if len(growths) > 0 {
			partitions = append(partitions, partition)
		}
	}
	return partitions
}

// finish drops the n oldest growths of an offsets partition.
func (p *pendingGrowths) finish(partition int32, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byPartition[partition] = slices.Clone(p.byPartition[partition][n:])
}

func (p *pendingGrowths) addPartition(partition int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byPartition[partition] = nil
}

func (p *pendingGrowths) removePartition(partition int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.byPartition, partition)
}
