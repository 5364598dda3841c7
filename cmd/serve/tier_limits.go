package serve

import (
	"cmp"
	"log/slog"
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/metadata/config"
	"strandline/metadata/throttle"
)

// tierLimits are the broker's rate limits on remote fetches and on uploads.
type tierLimits struct{ fetch, copy throttle.Limiter }

func (l *tierLimits) set(rates config.TierRates, logger *slog.Logger) {
	set := func(limiter *throttle.Limiter, key string, rate int64) {
		if before, _ := limiter.State(); cmp.Or(before, math.MaxInt64) != float64(rate) {
			logger.Info("the tier's rate limit is set", key, rate)
		}
		limiter.SetRate(float64(rate))
	}
	set(&l.fetch, "remote.log.manager.fetch.max.bytes.per.second", rates.Fetch)
	set(&l.copy, "remote.log.manager.copy.max.bytes.per.second", rates.Copy)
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
