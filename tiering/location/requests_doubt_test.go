package location

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestACreationWaitsOutADoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		failed := storeComparison{err: ErrDifferentStores, doubt: doubt{since: began, latest: began, period: time.Hour}}
		g := &Gate{cfg: Config{Logger: slog.New(slog.DiscardHandler)}, Checker: &Checker{}}
		g.Checker.cfg.InUse = func() bool { return false }
		g.Checker.cfg.Others = func() []Broker { return []Broker{{}} }
		g.comparisons = map[cluster.BrokerID]brokerComparison{0: {storeComparison: failed}}

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := g.awaitTieringVerdict(ctx, false)
		require.NoError(t, err, "an untiered topic")
		require.Zero(t, time.Since(began))
		_, err = g.awaitTieringVerdict(ctx, true)
		require.ErrorContains(t, err, "same bucket")
		require.Equal(t, time.Minute, time.Since(began))

		why, err := g.awaitTieringVerdict(t.Context(), true)
		require.NoError(t, err, "a broker that stays down does not keep the doubt open")
		require.NotEmpty(t, why)
	})
}
