package serve

import (
	"context"

	"strandline/internal/cluster"
	"strandline/internal/event"
	"strandline/server/events"
)

// startEvents begins to write the node's events, those that have waited since the process began included.
func (n *Node) startEvents(context.Context) error {
	if n.cfg.Events == nil {
		return nil
	}
	stopEpoch := cluster.NoBrokerEpoch
	if n.dirs != nil {
		stopEpoch = n.dirs.PreviousEpoch()
	}
	n.cfg.Events.Start(events.Config{
		Clock:           n.meta.Clock(),
		ReservedBytes:   n.cfg.Broker.DiskReservedBytes,
		DiskFull:        n.ballast.Spent,
		FailedLogins:    n.audit.FailedLogins,
		UnloggedChanges: n.audit.UnloggedChanges,
		TakeDenials:     n.audit.TakeDenials,
		StopEpoch:       stopEpoch,
		OnMissingStop: func() {
			switch {
			case n.dirs == nil: // a controller has no other record of its stops
				n.cfg.Logger.Warn(
					"the last run's events end without a stop, as after a kill, a crash, a power loss or a full disk",
					event.Key, event.UncleanStop)
			case stopEpoch != cluster.NoBrokerEpoch: // the replicas report an unclean stop
				n.cfg.Logger.Warn("events of the last run may be missing, as after a full disk",
					event.Key, event.Dropped)
			}
		},
	})
	n.onClose("events", func(context.Context) error {
		n.cfg.Events.Close()
		return nil
	})
	return nil
}

// stopEventAttrs returns the attributes that make a line the event of this node's stop.
func (n *Node) stopEventAttrs() []any {
	attrs := []any{event.Key, event.Stop}
	if l := n.registered.Load(); l != nil {
		attrs = append(attrs, events.StopEpochKey, l.Epoch())
	}
	return attrs
}
