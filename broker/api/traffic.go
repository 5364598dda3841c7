package api

import "strandline/broker/traffic"

// meterOf returns the counter of a request's bytes between zones. The connection's reader
// calls it, before the call is detached.
func meterOf(h *Handler, c call, zone string) traffic.Client {
	return h.cfg.Traffic.Client(&c.metered, zone, c.ClientID, c.Principal, c.Remote)
}
