package controller

import (
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

func (c *Controller) recoveryWindow() time.Duration {
	return c.img.RecoveryWindow(c.cfg.Broker.TierRecoveryWindow)
}

// recoveryWindowUnsupportedReason names the nodes that would ignore a cluster-wide window, or returns "".
func (c *Controller) recoveryWindowUnsupportedReason() string {
	return c.img.UpkeepUnsupportedReason("Setting " + config.RecoveryWindowKey + " at run time")
}

func setsRecoveryWindow(rec command.Record) bool {
	changed, ok := rec.(command.ConfigsChanged)
	if !ok || changed.Kind != request.BrokerResource || changed.Broker != cluster.NoBroker {
		return false
	}
	return slices.ContainsFunc(changed.Changes, func(x command.ConfigChange) bool {
		return x.Key == config.RecoveryWindowKey && !x.Delete
	})
}
