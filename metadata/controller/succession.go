package controller

import (
	"time"

	"strandline/internal/cluster"
)

// HasHeartbeat reports whether a broker has sent a heartbeat in this controller epoch.
func (c *Controller) HasHeartbeat(id cluster.BrokerID) bool {
	s := c.sessions[id]
	return s != nil && s.heard
}

// BackdateSession shortens the session of the previous controller's broker by the time that it was silent
// before Start. Half a session always remains, and the leases of package lifecycle rely on that.
func (c *Controller) BackdateSession(id cluster.BrokerID, silent time.Duration) {
	if s := c.sessions[id]; s != nil && !s.heard && id != c.cfg.Node {
		s.last = s.last.Add(-min(silent, c.cfg.Broker.SessionTimeout/2))
	}
}
