package serve

import (
	"cmp"
	"log/slog"
	"math"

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
