package sim

import (
	"time"

	"strandline/integration/kit/chaos"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

var _ chaos.HandoverCluster = (*Cluster)(nil)

// BeginStop implements chaos.HandoverCluster.
func (c *Cluster) BeginStop(node int32) {
	p := c.machines[node-1].process.Load()
	p.logger.Info("FAULT stop")
	p.cancel(errStopped)
}

// AtStep implements chaos.HandoverCluster.
func (c *Cluster) AtStep(step string, begin, act func()) (reached bool) {
	trap := &hold{step: step, reached: make(chan struct{}), over: make(chan struct{})}
	c.stepTrap.Store(trap)
	defer close(trap.over)
	begin()
	select {
	case <-trap.reached:
		act()
		return true
	case <-time.After(holdWaitMax):
		return false
	}
}

// awaitTrap holds the goroutine that is the first to reach the step of AtStep. Unlike a Hold, it also holds a process
// that is stopping.
func (p *process) awaitTrap(step string) {
	trap := p.cluster.stepTrap.Load()
	if trap == nil || trap.step != step || p.isDead() || trap.taken.Swap(true) {
		return
	}
	close(trap.reached)
	<-trap.over
}

// observeElections reports chaos.StepElected when a node learns that one leader has replaced another.
func (p *process) observeElections(_ *image.Image, d *image.Delta) {
	for _, change := range d.Topics {
		for _, n := range change.Partitions {
			_, old, known := d.From.Partition(cluster.TopicPartition{Topic: change.New.ID, Partition: n})
			if known && old.Leader != change.New.Partitions[n].Leader {
				p.awaitTrap(chaos.StepElected)
			}
		}
	}
}
