package serve

import (
	"github.com/prometheus/client_golang/prometheus"

	"strandline/metadata/config"
	"strandline/metadata/throttle"
)

// tierLimits are the broker's rate limits on remote fetches and on uploads.
type tierLimits struct{ fetch, copy throttle.Limiter }

func (l *tierLimits) set(rates config.TierRates) {
	l.fetch.SetRate(float64(rates.Fetch))
	l.copy.SetRate(float64(rates.Copy))
}

func (l *tierLimits) collectors() []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "strandline_remote_fetch_throttle_seconds_total",
			Help: "Time that consumers have waited for remote.log.manager.fetch.max.bytes.per.second, summed over connections.",
		}, l.fetch.WaitedSeconds),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "strandline_remote_copy_throttle_seconds_total",
			Help: "Time that uploads have waited for remote.log.manager.copy.max.bytes.per.second, summed over uploads.",
		}, l.copy.WaitedSeconds),
	}
}
