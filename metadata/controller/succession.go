package controller

import (
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// HasHeartbeat reports whether a broker has sent a heartbeat in this controller epoch.
func (c *Controller) HasHeartbeat(id cluster.BrokerID) bool {
	s := c.sessions[id]
	return s != nil && s.heard
}

// BackdateSession makes the session of the previous controller's broker expire earlier, by the time that its node had
// already been silent before Start. At least half of each timeout remains; the broker leases in package lifecycle rely
// on that.
func (c *Controller) BackdateSession(id cluster.BrokerID, silentFor time.Duration) {
	if s := c.sessions[id]; s != nil && !s.heard && id != c.cfg.Node {
		s.contact = s.last.Add(-min(silentFor, config.SilenceTimeout/2))
		s.last = s.last.Add(-min(silentFor, c.cfg.Broker.SessionTimeout/2))
	}
}
