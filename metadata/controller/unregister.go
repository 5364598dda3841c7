package controller

import (
	"strandline/internal/cluster"
	"strandline/internal/event"
	"strandline/metadata/command"
	"strandline/metadata/request"
)

// unregisterBroker removes the registrations of a broker and its node. It rejects a running broker, which would
// otherwise keep running without leading any partition. Of a former broker, it removes only the broker's registration.
func (c *Controller) unregisterBroker(r request.UnregisterBroker) error {
	var records []command.Record
	if b, ok := c.img.Broker(r.Broker); ok {
		if !b.Fenced || c.alive(b) {
			return request.Refuse(request.ErrInvalidRequest,
				"Broker %d is running. Stop it before it is unregistered.", r.Broker)
		}
		if err := c.recordLostReplicas(b, request.RegisterBroker{}); err != nil {
			return err
		}
		records = append(records, command.BrokerUnregistered{ID: b.ID, Epoch: b.Epoch})
	}
	m := c.img.Movement()
	if c.img.IsFormerBroker(r.Broker) {
		// The drain ends in the same command. A drained node that is only a controller would lose its vote.
		m.Drained = without(m.Drained, []cluster.BrokerID{r.Broker})
	} else if _, ok := c.img.Node(r.Broker); ok {
		records = append(records, command.NodeUnregistered{ID: r.Broker})
	}
	if len(records) == 0 {
		return request.Refuse(request.ErrUnknownBroker, "Broker ID %d is not currently registered", r.Broker)
	}
	lowered := c.img.Limits().LoweredWithout(r.Broker)
	delete(c.sessions, r.Broker)
	if err := c.proposeMovementState(m, records); err != nil {
		return err
	}
	for _, l := range lowered {
		c.log.Warn("without the unregistered broker, a default keeps less: "+l.String(), "broker", r.Broker)
	}
	m.Drained = filter(m.Drained, c.isKnownNode) // a new machine may take the id
	if err := c.proposeMovementState(m, nil); err != nil {
		return err
	}
	c.log.Info("broker unregistered", "broker", r.Broker, event.Key, event.Broker)
	c.dirty = true // elections stop waiting for this broker
	c.reconcilePartitions()
	return nil
}
