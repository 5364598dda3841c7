package bundlestore

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore/mem"
)

// A store's timestamps are coarse, so such a bundle may be from before the recovery.
func TestABundleFromTheMomentOfARecoveryStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		b := newBroker(t, 1, store, func(cfg *Config) { cfg.Settings.Retention = time.Minute })
		key := keyOf(store.Location(), b.mustWrite(10).Span.Bundle)
		info, err := store.Head(t.Context(), key)
		require.NoError(t, err)
		pass(2 * time.Minute)

		yes := func() bool { return true }
		errWouldDelete := errors.New("would delete")
		confirm := func(context.Context) error { return errWouldDelete }
		d := deleter{DeleterConfig: DeleterConfig{Used: yes, Recovering: yes, Confirm: confirm}, s: b.Store}
		d.clock.addSample(time.Now(), time.Now())
		d.keepUntil = info.Modified
		require.NoError(t, d.deleteExpired(t.Context()))
		d.keepUntil = info.Modified.Add(-1)
		require.ErrorIs(t, d.deleteExpired(t.Context()), errWouldDelete)
	})
}
