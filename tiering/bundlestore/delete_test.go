package bundlestore

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/location"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

// skewed is a store with another clock. Its timestamps are whole seconds, as in S3.
type skewed struct {
	objstore.Store
	by time.Duration
}

func (s skewed) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		for info, err := range s.Store.List(ctx, prefix, after) {
			info.Modified = info.Modified.Add(s.by).Truncate(time.Second)
			if !yield(info, err) {
				return
			}
		}
	}
}

// sweeping is a broker that holds a real claim and runs a deleter. The renewals of the claim
// bypass its faults.
type sweeping struct {
	*broker
	unused, excused, overruled, recovering atomic.Bool
	behind                                 atomic.Bool // it learns of a recovery only in Confirm
}

func newSweeping(
	t *testing.T, store objstore.Store, clusterID string, retention time.Duration, change ...func(*Config),
) *sweeping {
	b := &sweeping{
		broker: newBroker(t, 1, store, append(change, func(cfg *Config) { cfg.Settings.Retention = retention })...),
	}
	claim := location.NewOwnership(location.OwnershipConfig{
		Store:     store,
		ClusterID: clusterID,
		Lease:     location.LeaseConfig{Interval: 10 * time.Second, Broker: 1},
	})
	claim.Start()
	synctest.Wait()
	stop := b.StartDeleter(DeleterConfig{
		Claim:       claim,
		Used:        func() bool { return !b.unused.Load() },
		Responsible: func() bool { return !b.excused.Load() },
		Recovering:  func() bool { return b.recovering.Load() && !b.behind.Load() },
		Confirm: func(context.Context) error {
			b.behind.Store(false)
			if b.overruled.Load() {
				return location.ErrClaimUncertain
			}
			return nil
		},
	})
	t.Cleanup(func() {
		stop()
		require.NoError(t, claim.Close(context.Background()))
	})
	return b
}

func noBundles(t *testing.T, store objstore.Store) func() bool {
	return func() bool { return len(keys(t, store, "bundles/")) == 0 }
}

func TestBundlesGoSoonAfterTheirRetention(t *testing.T) {
	for retention, late := range map[time.Duration]time.Duration{
		time.Second: 2500 * time.Millisecond,
		time.Minute: 14 * time.Second,
	} {
		for _, skew := range []time.Duration{0, time.Hour + 300*time.Millisecond, -time.Hour} {
			inBubble(t, fmt.Sprint(retention, skew), func(t *testing.T) {
				store := skewed{mem.New(), skew}
				b, born := newSweeping(t, store, "c", retention), map[string]time.Time{}
				step := retention / 7
				for i := 0; i < 40 || len(born) > 0; i++ {
					if i < 16 || i == 39 { // a load, a pause, and a single bundle
						born[keyOf(store.Location(), b.mustWrite(10).Span.Bundle)] = time.Now()
					}
					pass(step)
					for key, at := range born {
						if _, err := store.Head(t.Context(), key); err == nil {
							require.Less(t, time.Since(at), retention+late)
						} else {
							require.GreaterOrEqual(t, time.Since(at), retention)
							delete(born, key)
						}
					}
				}
				require.EqualValues(t, 17, b.metric("bundles_total", "ok", "delete"))
			})
		}
	}
}

func TestAnIdleDeleterListsOnceInARetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		b := newSweeping(t, store, "c", 5*time.Minute)
		pass(time.Hour)
		require.Equal(t, 12, b.faults.AllCalls())
		pass(time.Minute)
		newBroker(t, 2, store).mustWrite(10)
		require.InDelta(t, 330, until(t, noBundles(t, store)).Seconds(), 30, "a bundle that this broker never read")
	})
}

func TestWithoutBucketTopicsOnlyLeftoversAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		former := newBroker(t, 2, store)
		for range 2*deleteBatch + 1 {
			former.mustWrite(1)
		}
		others := []string{"bundles/20000101T0000/notes", "bundles/owner/00000000000000000001"}
		for _, key := range others {
			_, err := store.Put(t.Context(), key, objstore.NewBytesBody([]byte("x")), objstore.PutOptions{})
			require.NoError(t, err)
		}
		pass(time.Hour)
		young := keyOf(store.Location(), former.mustWrite(1).Span.Bundle)

		b := newSweeping(t, store, "c", 5*time.Minute)
		b.unused.Store(true)
		b.excused.Store(true)
		pass(claimCheckEvery)
		require.ElementsMatch(t, append(others, young), keys(t, store, "bundles/"), "a start does not renew the age")
		require.Equal(t, 3, b.faults.Calls(objstore.VerbDelete))
		pass(6 * time.Minute)
		require.Equal(t, others, keys(t, store, "bundles/"))
		calls := b.faults.AllCalls()
		pass(2 * time.Hour)
		require.Equal(t, calls, b.faults.AllCalls())
	})
}

func TestOnlyTheResponsibleBrokerDeletesUnderItsClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		b, foreign := newSweeping(t, store, "c", time.Second), newSweeping(t, store, "another", time.Second)
		b.excused.Store(true)
		b.mustWrite(10)
		pass(time.Minute)
		require.Zero(t, b.faults.Calls(objstore.VerbList))

		b.overruled.Store(true)
		b.excused.Store(false)
		pass(time.Minute)
		require.Len(t, keys(t, store, "bundles/"), 1)
		require.Equal(t, 1, b.logged("WARN"))

		b.overruled.Store(false)
		require.LessOrEqual(t, until(t, noBundles(t, store)), deletionPassIntervalMin)
		require.Zero(t, foreign.faults.AllCalls())
	})
}

func TestDeletionGoesOnAfterEachFailure(t *testing.T) {
	for _, afterEffect := range []bool{false, true} {
		for i, injected := 0, true; injected; i++ {
			synctest.Test(t, func(t *testing.T) {
				shared := faultstore.New(mem.New(), 1)
				b, writer := newSweeping(t, shared, "c", time.Second), newBroker(t, 2, shared)
				writer.mustWrite(10)
				pass(deletionPassIntervalMin / 2)
				writer.mustWrite(10)
				count := shared.Add(faultstore.Rule{
					From:        i,
					Count:       1,
					Class:       objstore.ErrUnavailable,
					AfterEffect: afterEffect,
				})
				pass(4 * time.Second)
				injected = count() > 0
				shared.Clear()
				require.Empty(t, keys(t, shared, "bundles/"), "operation %d", i)
				require.Equal(t, count(), b.logged("WARN"))
				require.True(t, injected || i > 4)
			})
		}
	}
}

func TestAStampFromTheFutureIsForgotten(t *testing.T) {
	var c storeClock
	now := time.Now()
	c.addSample(now.Add(time.Hour), now)
	c.addSample(now.Add(time.Second), now.Add(time.Second))
	require.Equal(t, time.Hour, c.lowerBound(now.Add(time.Minute)).Sub(now.Add(time.Minute)))
	c.dropOldSamples(now.Add(time.Minute), time.Minute)
	require.Zero(t, c.lowerBound(now.Add(time.Minute)).Sub(now.Add(time.Minute)))
}

// watched notes where the listings of bundles start, and can refuse requests for bundles.
type watched struct {
	objstore.Store
	after            atomic.Value
	whole            atomic.Int32
	noList, noDelete atomic.Bool
}

func (w *watched) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	if strings.HasPrefix(prefix, "bundles/") {
		if w.noList.Load() {
			return func(yield func(objstore.Info, error) bool) { yield(objstore.Info{}, objstore.ErrUnavailable) }
		}
		w.after.Store(after)
		if after == "" {
			w.whole.Add(1)
		}
	}
	return w.Store.List(ctx, prefix, after)
}

func (w *watched) Delete(ctx context.Context, keys ...string) error {
	if w.noDelete.Load() && len(keys) > 0 && strings.HasPrefix(keys[0], "bundles/") {
		return objstore.ErrUnavailable
	}
	return w.Store.Delete(ctx, keys...)
}

func TestListingsSkipEmptiedMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		w := &watched{Store: store}
		b := newSweeping(t, w, "c", 5*time.Minute)
		writer := func(skew time.Duration) *broker {
			return newBroker(t, 2, store, func(cfg *Config) { cfg.Now = func() time.Time { return time.Now().Add(skew) } })
		}
		for range 30 {
			b.mustWrite(10)
			pass(time.Minute)
		}
		require.Greater(t, w.after.Load(), "bundles/"+time.Now().Add(-8*time.Minute).UTC().Format(minuteLayout))

		for _, skew := range []time.Duration{time.Hour, 0, -4 * time.Minute} {
			writer(skew).mustWrite(10)
			pass(7 * time.Minute)
			require.Empty(t, keys(t, store, "bundles/"), skew)
		}
		_, err := b.Read(t.Context(), nil, writer(-time.Hour).mustWrite(10))
		require.NoError(t, err)
		pass(7 * time.Minute)
		require.Empty(t, keys(t, store, "bundles/"), "a download shows that an emptied minute is in use")

		pass(10 * time.Minute)
		writer(-time.Hour).mustWrite(10)
		require.EqualValues(t, 1, w.whole.Load())
		pass(fullListingInterval)
		require.EqualValues(t, 2, w.whole.Load())
		require.Empty(t, keys(t, store, "bundles/"))
	})
}

func TestALargeClusterSpreadsBundlesOverPrefixes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var brokers atomic.Int32
		brokers.Store(onePrefixBrokersMax + 1)
		store := mem.New()
		w := &watched{Store: store}
		b := newSweeping(t, w, "c", 5*time.Minute, func(cfg *Config) {
			cfg.Brokers = func() int { return int(brokers.Load()) }
		})
		reader := newBroker(t, 2, store)
		write := func() {
			for range prefixDigits {
				_, err := reader.Read(t.Context(), nil, b.mustWrite(10))
				require.NoError(t, err)
			}
		}
		write()
		for _, digit := range prefixDigits {
			require.Len(t, keys(t, store, "bundles/"+string(digit)), 1)
		}
		for range 2 * len(prefixDigits) {
			b.mustWrite(10)
			pass(7 * time.Minute)
			require.Empty(t, keys(t, store, "bundles/"))
		}
		require.Greater(t, w.after.Load(), "bundles/9"+time.Now().Add(-10 * time.Minute).UTC().Format(minuteLayout)[1:])

		write()
		brokers.Store(onePrefixBrokersMax)
		pass(7 * time.Minute)
		require.Empty(t, keys(t, store, "bundles/"), "a cluster that has shrunk still finds them")
		require.EqualValues(t, 1, w.whole.Load())
	})
}

func TestAPrefixChangesOnlyTheFirstDigit(t *testing.T) {
	for day := time.Date(2026, 1, 1, 23, 59, 0, 0, time.UTC); day.Year() < 2034; day = day.AddDate(0, 0, 1) {
		minute := day.Unix() / 60
		for n, digit := range prefixDigits {
			spread := withPrefix(minute, uint64(n))
			require.Equal(t, string(digit)+formatMinute(minute)[1:], formatMinute(spread))
			require.Equal(t, minute, withPrefix(spread, 0))
		}
	}
	require.EqualValues(t, 5, withPrefix(5, 3), "a clock that was never set")
}

func TestLastingFailuresOfDeletionAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &watched{Store: mem.New()}
		b := newSweeping(t, w, "c", time.Second)
		w.noList.Store(true)
		pass(time.Minute)
		require.NoError(t, b.DeletionError(), "no bundle is known")
		w.noList.Store(false)
		pass(time.Second)

		for _, refuse := range []*atomic.Bool{&w.noDelete, &w.noList} {
			refuse.Store(true)
			b.mustWrite(10)
			pass(deletionErrorDelay / 2)
			require.NoError(t, b.DeletionError())
			pass(5 * time.Minute)
			require.ErrorIs(t, b.DeletionError(), objstore.ErrUnavailable)
			require.EqualValues(t, 1, b.metric("deletion_failing"))
			refuse.Store(false)
			pass(5 * time.Second)
			require.Zero(t, b.metric("deletion_failing"))
			require.Empty(t, keys(t, w.Store, "bundles/"))
		}

		w.noDelete.Store(true)
		b.mustWrite(10)
		pass(time.Minute)
		require.Error(t, b.DeletionError())
		b.excused.Store(true)
		pass(time.Second)
		require.NoError(t, b.DeletionError(), "another broker deletes now")
	})
}

func TestARecoveryKeepsOnlyTheBundlesFromBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		old := keyOf(store.Location(), newBroker(t, 2, store).mustWrite(10).Span.Bundle)
		pass(time.Hour)
		b := newSweeping(t, store, "c", time.Minute)
		b.recovering.Store(true)
		b.behind.Store(true)
		pass(time.Minute)
		b.mustWrite(10)
		pass(time.Hour)
		require.Equal(t, []string{old}, keys(t, store, "bundles/"))
		require.Zero(t, b.logged("WARN"))

		b.recovering.Store(false)
		require.Less(t, until(t, noBundles(t, store)), 10*time.Second)
	})
}

// holding is a store that refuses to delete one key.
type holding struct {
	objstore.Store
	key string
}

func (h holding) Delete(ctx context.Context, keys ...string) error {
	var outcome objstore.DeleteError
	for _, key := range keys {
		if key == h.key {
			outcome.Record(&objstore.Error{Key: key, Class: objstore.ErrAccess}, key)
		} else {
			outcome.Record(h.Store.Delete(ctx, key), key)
		}
	}
	return outcome.OrNil()
}

func TestARefusedBundleKeepsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		former := newBroker(t, 2, store)
		for range deleteBatch + 1 {
			former.mustWrite(1)
		}
		held := keys(t, store, "bundles/")[0]
		pass(time.Hour)
		b := newSweeping(t, holding{store, held}, "c", 5*time.Minute)
		pass(claimCheckEvery)
		require.Equal(t, []string{held}, keys(t, store, "bundles/"))
		require.EqualValues(t, deleteBatch, b.metric("bundles_total", "ok", "delete"))
		pass(time.Minute)
		require.ErrorIs(t, b.DeletionError(), objstore.ErrAccess)
	})
}
