package controller

import (
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// checkTierIsOn refuses a topic that would become tiered while the tier is off.
func checkTierIsOn(whyOff string, l config.Layers, wasTiered bool) error {
	if whyOff == "" || wasTiered || !config.EffectiveTopic(l).Tiered {
		return nil
	}
	return request.Refuse(request.ErrInvalidConfig, "remote.storage.enable cannot be true: %s.", whyOff)
}
