package controller

import (
	"errors"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
)

// ErrUnfinished answers a request that expires more remote segments than the controller takes at once (N15). The node
// must pass the same request to Handle again. The catalog holds all progress, so any later controller can continue.
var ErrUnfinished = errors.New("the request needs another step")

// promptExpiryMax is the most segments that a request may expire without waiting for the steps of other requests.
// Routine retention stays below it.
const promptExpiryMax = 8

// retiringSegments counts the live segments that the commands in flight remove.
type retiringSegments struct {
	segments int64
	commands []retiringCommand // in the order of their sequence numbers
}

type retiringCommand struct {
	sequence uint64
	segments int64
}

func (r *retiringSegments) add(sequence uint64, segments int64) {
	if segments > 0 {
		r.segments += segments
		r.commands = append(r.commands, retiringCommand{sequence, segments})
	}
}

// committed forgets the commands up to a sequence number.
func (r *retiringSegments) committed(sequence uint64) {
	for len(r.commands) > 0 && r.commands[0].sequence <= sequence {
		r.segments -= r.commands[0].segments
		r.commands = r.commands[1:]
	}
}

// proposeInSteps proposes a catalog event, unless it expires too many segments. It then returns ErrUnfinished, after
// it has proposed one step if there is room for that.
func (c *Controller) proposeInSteps(tp cluster.TopicPartition, ev catalog.Event) (catalog.Summary, error) {
	var err error
	switch ev := ev.(type) {
	case catalog.LogStartEvent:
		err = c.stepTowards(tp, ev)
	case catalog.AdoptedEvent: // its sender makes the steps, because each of them changes the generation
		err = c.checkRoomToExpire(tp, ev.LogStart)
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

// checkRoomToExpire returns ErrUnfinished if a new log start must wait for the commands in flight. A heartbeat is
// answered after all of those, so a limit for each command alone would not protect the leases.
func (c *Controller) checkRoomToExpire(tp cluster.TopicPartition, start cluster.Offset) error {
	if c.retiring.segments < catalog.MaxExpiredPerCommand {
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
