package image

import (
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// RecoveryWindow returns the window that is set for the whole cluster, or else static, the node's own value.
func (i *Image) RecoveryWindow(static time.Duration) time.Duration {
	if i.Level() < UpkeepLevel { // early releases stored the key as an unknown one, without effect
		return static
	}
	return config.RecoveryWindow(i.BrokerConfig(cluster.NoBroker), static)
}
