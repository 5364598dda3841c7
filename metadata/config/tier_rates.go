package config

// TierRates holds a broker's limits on traffic of the tier, in bytes per second.
type TierRates struct {
	Fetch int64 // remote.log.manager.fetch.max.bytes.per.second
	Copy  int64 // remote.log.manager.copy.max.bytes.per.second
}

// EffectiveTierRates returns the limits with dynamic overrides applied.
func EffectiveTierRates(l Layers) TierRates {
	return TierRates{
		Fetch: l.BrokerInt("remote.log.manager.fetch.max.bytes.per.second"),
		Copy:  l.BrokerInt("remote.log.manager.copy.max.bytes.per.second"),
	}
}
