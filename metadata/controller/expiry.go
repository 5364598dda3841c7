package controller

import (
	"errors"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
)

// ErrUnfinished answers a request that removes more remote segments than the controller takes at once (N15). The node
// must call AllowStep, and pass the same request to Handle again. The catalog holds all progress.
var ErrUnfinished = errors.New("the request needs another step")

// promptExpiryMax is the most segments that a request may remove without waiting for the steps of other requests.
// Routine retention stays below it.
const promptExpiryMax = 8

// AllowStep makes room for another step. The node calls it once the brokers have applied the earlier ones.
func (c *Controller) AllowStep() { c.removedInStep = 0 }

// stepIsFull reports whether large removals must wait for AllowStep. A heartbeat renews a lease only after its broker
// has applied all earlier commands, so a limit for each command alone would not protect the leases.
func (c *Controller) stepIsFull() bool { return c.removedInStep >= catalog.MaxExpiredPerCommand }

// removedSegments returns how many segments have stopped being live, or have left the catalog, between two summaries.
func removedSegments(before, after catalog.Summary) int64 {
	return max(before.LiveCount-after.LiveCount, 0) + max(before.DeadCount-after.DeadCount, 0)
}

// proposeInSteps proposes a catalog event, unless it removes too many segments. It then returns ErrUnfinished, after
// it has proposed one step if there is room for that.
func (c *Controller) proposeInSteps(tp cluster.TopicPartition, ev catalog.Event) (catalog.Summary, error) {
	var err error
	switch ev := ev.(type) {
	case catalog.LogStartEvent:
		err = c.stepTowards(tp, ev)
	case catalog.AdoptedEvent: // its sender makes the steps, because each of them changes the generation
		err = c.checkRoomToExpire(tp, ev.LogStart)
	case catalog.RemovedEvent:
		if c.stepIsFull() && len(ev.IDs) > promptExpiryMax {
			err = ErrUnfinished
		}
	}
	if err != nil {
		return catalog.Summary{}, err
	}
	return c.proposeSegmentEvents(tp, ev)
}

// stepTowards returns nil if ev can be proposed as it is.
func (c *Controller) stepTowards(tp cluster.TopicPartition, ev catalog.LogStartEvent) error {
	if err := c.checkRoomToExpire(tp, ev.Offset); err != nil {
		return err
	}
	o, err := c.catalogWithPendingEdits(tp)
	if err != nil {
		return err
	}
	end, err := o.expiryStep(ev.Offset, catalog.MaxExpiredPerCommand)
	if err != nil || end == ev.Offset {
		return err
	}
	if err := ev.CheckBatchBase(o.summary); err != nil {
		return err // the last step would be refused, so the first must delete nothing
	}
	ev.Offset = end
	ev.BatchBase = end
	if _, err := c.proposeSegmentEvents(tp, ev); err != nil {
		return err
	}
	return ErrUnfinished
}

// checkRoomToExpire returns ErrUnfinished if a new log start must wait for the next step.
func (c *Controller) checkRoomToExpire(tp cluster.TopicPartition, start cluster.Offset) error {
	if !c.stepIsFull() {
		return nil
	}
	o, err := c.catalogWithPendingEdits(tp)
	if err != nil {
		return err
	}
	end, err := o.expiryStep(start, promptExpiryMax)
	if err != nil || end == start {
		return err
	}
	return ErrUnfinished
}

func (o *catalogOverlay) expiryStep(to cluster.Offset, limit int) (cluster.Offset, error) {
	return catalog.ExpiryStep(o.summary, o.reader, o.summary.LogStart, to, limit)
}
