package location_test

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

type broker struct {
	*location.Checker
	endpoint      peer.Endpoint
	host          *memnet.Host
	mesh          *peer.Mesh
	holds, fenced atomic.Bool
	awaits        atomic.Bool
}

func (b *broker) start() {
	b.Start(func() error {
		switch {
		case b.holds.Load():
			return nil
		case b.awaits.Load():
			return location.ErrAwaitsClaim
		}
		return location.ErrClaimUncertain
	})
}

// newBrokers returns one broker for each store. None has started.
func newBrokers(t *testing.T, cfg location.CheckerConfig, stores ...objstore.Store) (all []*broker) {
	network := memnet.New()
	for i, store := range stores {
		name := fmt.Sprint("host", i)
		b := &broker{host: network.Host(name), endpoint: peer.Endpoint{Node: cluster.BrokerID(i), Address: name + ":9093"}}
		mesh := peer.New(b.host, peer.Identity{Node: b.endpoint.Node})
		b.mesh = mesh
		l, err := b.host.Listen(b.endpoint.Address)
		require.NoError(t, err)
		mesh.Split(l, peer.Controller, peer.Guard{})
		cfg.Mesh, cfg.Store, cfg.Logger, cfg.Forming = mesh, store, slog.New(slog.DiscardHandler), no
		cfg.Others = func() (others []location.Broker) {
			for _, other := range all {
				if other != b {
					others = append(others, location.Broker{Endpoint: other.endpoint, Unfenced: !other.fenced.Load()})
				}
			}
			return others
		}
		b.Checker = location.NewChecker(cfg)
		t.Cleanup(func() {
			b.Close()
			require.NoError(t, mesh.Close())
		})
		all = append(all, b)
	}
	return all
}

func yes() bool { return true }
func no() bool  { return false }

func TestDifferentStoresSwitchAnUnusedTierOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := mem.New()
		all := newBrokers(t, location.CheckerConfig{Private: true, InUse: no}, shared, shared, mem.New())
		for _, b := range all {
			require.NoError(t, all[0].CheckJoin(t.Context(), b.endpoint))
			_, err := b.CheckStart(t.Context())
			require.NoError(t, err)
			b.start()
			require.ErrorIs(t, b.MayTier(t.Context()), location.ErrDifferentStores)
			require.ErrorContains(t, b.Problem(), "the tier is off")
		}
		all[2].host.Kill()
		time.Sleep(time.Hour + time.Second)
		require.ErrorIs(t, all[0].MayTier(t.Context()), location.ErrDifferentStores, "the broker may come back")
		for info := range shared.List(t.Context(), "", "") {
			t.Errorf("%s was left behind", info.Key)
		}
	})
}

func TestTieredTopicsKeepAnotherStoreOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := mem.New()
		all := newBrokers(t, location.CheckerConfig{Private: true, InUse: yes}, shared, shared, mem.New())
		proved, err := all[0].CheckStart(t.Context())
		require.NoError(t, err, "a broker that is still starting refuses no other")
		require.False(t, proved)
		all[0].start()
		require.NoError(t, all[0].CheckJoin(t.Context(), all[1].endpoint))
		require.ErrorContains(t, all[0].CheckJoin(t.Context(), all[2].endpoint), "tier move")
		proved, err = all[1].CheckStart(t.Context())
		require.NoError(t, err)
		require.True(t, proved)
		_, err = all[2].CheckStart(t.Context())
		require.ErrorIs(t, err, location.ErrDifferentStores)

		require.ErrorIs(t, all[0].MayUpload().Err(), location.ErrDifferentStores)
		require.ErrorIs(t, all[0].MayDelete(t.Context()), location.ErrDifferentStores)
		all[2].fenced.Store(true)
		require.NoError(t, all[0].MayUpload().Err())
		require.NoError(t, all[0].Problem())
	})
}

func TestOutageIsNoVerdict(t *testing.T) {
	for private, want := range map[bool]error{true: location.ErrSharingUnproved, false: nil} {
		synctest.Test(t, func(t *testing.T) {
			var inUse atomic.Bool
			shared := mem.New()
			failing := faultstore.New(shared, 1)
			failing.SetOutage(true)
			all := newBrokers(t, location.CheckerConfig{Private: private, InUse: inUse.Load}, shared, failing)
			all[0].start()
			require.ErrorIs(t, all[0].MayTier(t.Context()), want)
			inUse.Store(true)
			require.ErrorIs(t, all[0].CheckJoin(t.Context(), all[1].endpoint), want)
			require.ErrorIs(t, all[0].MayUpload().Err(), want)
			_, err := all[1].CheckStart(t.Context())
			require.NoError(t, err)

			failing.SetOutage(false)
			time.Sleep(time.Minute)
			require.NoError(t, all[0].MayUpload().Err())
			calls := failing.AllCalls()
			time.Sleep(time.Hour)
			require.Equal(t, calls, failing.AllCalls(), "a proof lasts")
		})
	}
}

func TestClaimsDecideWhichBrokerDeletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := mem.New()
		all := newBrokers(t, location.CheckerConfig{InUse: yes}, shared, shared, shared)
		for _, b := range all {
			b.start()
		}
		all[2].holds.Store(true)
		require.ErrorIs(t, all[2].MayDelete(t.Context()), location.ErrClaimUncertain, "a clone that won one claim")
		require.NotErrorIs(t, all[2].MayDelete(t.Context()), location.ErrAwaitsClaim)

		all[1].awaits.Store(true)
		time.Sleep(2 * time.Second)
		require.ErrorIs(t, all[2].MayDelete(t.Context()), location.ErrAwaitsClaim, "the end of that wait suffices")

		all[1].holds.Store(true)
		time.Sleep(2 * time.Second)
		require.NoError(t, all[2].MayDelete(t.Context()))
		require.True(t, all[1].IsResponsibleForSweeps(), "the first broker cannot delete")
		require.False(t, all[2].IsResponsibleForSweeps())

		all[1].host.Freeze()
		time.Sleep(2 * time.Second)
		require.True(t, all[2].IsResponsibleForSweeps())
		all[1].host.Kill()
	})
}
