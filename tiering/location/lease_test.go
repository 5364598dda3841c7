package location

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/image"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

func TestJudgeClaim(t *testing.T) {
	mine, other := &Claim{Incarnation: "mine"}, &Claim{Incarnation: "other"}
	released := func(c Claim) *Claim { c.Released = true; return &c }
	for _, c := range []struct {
		name  string
		last  *Claim
		known []string
		want  claimDecision
	}{
		{"nobody, a new disk", nil, nil, claimFree},
		{"an emptied store", nil, []string{"mine"}, claimFree},
		{"after an orderly stop", released(*mine), []string{"mine"}, claimFree},
		{"after a kill, or beside the original", mine, []string{"mine"}, claimMayBeLive},
		{"after a kill two starts ago, of which one claimed nothing", mine, []string{"mine", "next"}, claimMayBeLive},
		{"a copy runs", other, []string{"mine"}, claimTakenOver},
		{"a copy ran", released(*other), []string{"mine"}, claimTakenOver},
		{"the record was removed, the other one runs", other, nil, claimMayBeLive},
		{"the record was removed, the other one has stopped", released(*other), nil, claimFree},
	} {
		require.Equal(t, c.want, classifyLatestClaim(c.last, c.known), c.name)
	}
}

func TestWatching(t *testing.T) {
	began := time.Unix(1000, 0)
	seen := Claim{Number: 3, Incarnation: "x", Renewals: 7}
	renewed := func(n uint64) *Claim { c := seen; c.Renewals = n; return &c }
	quiet := 4 * time.Second
	type look struct {
		at   time.Duration
		last *Claim
		want claimDecision
	}
	stopped := seen
	stopped.Released = true
	for name, looks := range map[string][]look{
		"silent": {
			{time.Second, &seen, claimMayBeLive}, {quiet, &seen, claimMayBeLive}, {quiet + 1, &seen, claimFree},
		},
		"one late request": {
			{quiet - 1, renewed(8), claimMayBeLive},
			{quiet + 1, renewed(8), claimMayBeLive},
			{2*quiet - 1, renewed(8), claimMayBeLive},
			{2 * quiet, renewed(8), claimFree},
		},
		"renewed": {{time.Second, renewed(8), claimMayBeLive}, {2 * time.Second, renewed(9), claimLive}},
		"renewed often in a moment": {
			{time.Second, renewed(20), claimMayBeLive}, {2 * time.Second, renewed(21), claimLive},
		},
		"released":               {{time.Second, &stopped, claimFree}},
		"a higher one":           {{time.Second, &Claim{Number: 4, Incarnation: "y"}, claimTakenOver}},
		"a higher one, released": {{time.Second, &Claim{Number: 4, Incarnation: "y", Released: true}, claimTakenOver}},
		"emptied":                {{quiet, nil, claimMayBeLive}, {quiet + 1, nil, claimFree}},
	} {
		w := claimWatch{seen: seen, since: began}
		for i, l := range looks {
			require.Equal(t, l.want, w.observe(l.last, began.Add(l.at), quiet), "%s, look %d", name, i)
		}
	}
}

func TestClaimObjects(t *testing.T) {
	good := `{"format":1,"clusterId":"c","broker":2,"number":3,"incarnation":"x","renewals":4,"released":true,"renewedMs":5}`
	c, err := DecodeClaim("k", []byte(good))
	require.NoError(t, err)
	require.Equal(t, Claim{1, "c", 2, 3, "x", 4, true, 5, 0, image.HistoryPoint{}}, c)
	for _, bad := range []string{
		"", "{}", "[]", `{"format":1,"clusterId":"c","number":3}`,
		`{"format":1,"clusterId":"c","incarnation":"x"}`, good[:40],
	} {
		_, err := DecodeClaim("k", []byte(bad))
		require.ErrorIs(t, err, manifest.ErrCorrupt, bad)
	}
	_, err = DecodeClaim("k", []byte(`{"format":2}`))
	require.ErrorIs(t, err, manifest.ErrVersion)
}

func FuzzDecodeClaim(f *testing.F) {
	f.Add([]byte(`{"format":1,"clusterId":"c","broker":2,"number":3,"incarnation":"x"}`))
	f.Add([]byte(`{"format":1,"clusterId":"c","number":18446744073709551615,"incarnation":"x"}`))
	f.Add([]byte(`{"format":1,"clusterId":"c","number":3,"incarnation":"x","intervalMs":-1}`))
	f.Add([]byte(`{"format":1,"clusterId":"c","number":3,"incarnation":"x","intervalMs":9223372036854775807}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := DecodeClaim("k", b); err == nil {
			require.NotZero(t, c.Number)
			require.NotZero(t, c.Number+1)
			require.True(t, c.Released || Claims{0: {Claim: c}}.TakeoverWait() > 0)
			require.NotEmpty(t, c.Incarnation)
		}
	})
}

func TestClaimRecordIsBounded(t *testing.T) {
	r, err := decodeClaimRecord(nil)
	require.NoError(t, err)
	r = r.withIncarnation("elsewhere", "z")
	for i := range 40 {
		r = r.withIncarnation("here", fmt.Sprint(i))
	}
	b, err := json.Marshal(r)
	require.NoError(t, err)
	r, err = decodeClaimRecord(b)
	require.NoError(t, err)
	require.Len(t, r.Incarnations["here"], incarnationsKept)
	require.Equal(t, "39", r.Incarnations["here"][incarnationsKept-1])
	require.Equal(t, []string{"z"}, r.Incarnations["elsewhere"])
	_, err = decodeClaimRecord([]byte(`{"format":9}`))
	require.Error(t, err)
	_, err = decodeClaimRecord([]byte(`x`))
	require.Error(t, err)
}

const leaseTick = time.Second

// testDisk is a broker's disk, as far as claims go.
type testDisk struct{ data []byte }

func (d *testDisk) clone() *testDisk { return &testDisk{slices.Clone(d.data)} }

// testProcess is a process on a disk and a store.
type testProcess struct {
	*Ownership
	mu  sync.Mutex
	log bytes.Buffer
}

func (p *testProcess) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.Write(b)
}

func (p *testProcess) errorLines() (lines []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for line := range strings.Lines(p.log.String()) {
		if strings.Contains(line, "level=ERROR") {
			lines = append(lines, line)
		}
	}
	return lines
}

// kill ends a process as a kill does.
func (p *testProcess) kill() {
	p.lease.cancel()
	p.lease.done.Wait()
}

func runOn(t *testing.T, store objstore.Store, d *testDisk) *testProcess {
	t.Helper()
	p := &testProcess{}
	p.Ownership = NewOwnership(OwnershipConfig{
		Store:     store,
		ClusterID: "ours",
		Logger:    slog.New(slog.NewTextHandler(p, nil)),
		Lease: LeaseConfig{
			Interval: leaseTick, Broker: 5,
			Load: func() ([]byte, error) { return d.data, nil },
			Save: func(b []byte) error { d.data = slices.Clone(b); return nil },
		},
	})
	p.Start()
	t.Cleanup(p.kill)
	synctest.Wait()
	return p
}

// after lets time pass and the processes do what is due.
func after(d time.Duration) {
	time.Sleep(d) // on the fake clock
	synctest.Wait()
}

func (p *testProcess) requireOwner(t *testing.T) {
	t.Helper()
	require.NoError(t, p.MayDelete())
	_, err := p.Check(t.Context())
	require.NoError(t, err)
	require.Empty(t, p.errorLines())
}

func (p *testProcess) requireWaiting(t *testing.T) {
	t.Helper()
	require.ErrorIs(t, p.MayDelete(), ErrClaimUncertain)
	require.ErrorIs(t, p.Delete(t.Context(), "x"), ErrClaimUncertain)
	_, err := p.Check(t.Context())
	require.NoError(t, err, "uploads go on")
	require.NoError(t, p.MayWrite().Err())
	require.Empty(t, p.errorLines())
}

func (p *testProcess) requireRefused(t *testing.T) {
	t.Helper()
	require.ErrorIs(t, p.MayDelete(), ErrClaimedByDiskCopy)
	require.ErrorIs(t, p.MayWrite().Err(), ErrClaimedByDiskCopy)
	require.ErrorIs(t, p.Delete(t.Context(), "x"), ErrClaimedByDiskCopy)
	_, err := p.Check(t.Context())
	require.ErrorIs(t, err, ErrClaimedByDiskCopy)
	lines := p.errorLines()
	require.Len(t, lines, 1)
	for _, word := range []string{
		"copy of this broker's disks", "cluster.id=ours", "node.id=5", "remedy=", "remote-claim.json",
	} {
		require.Contains(t, lines[0], word)
	}
	select {
	case <-p.Lost():
	default:
		t.Fatal("not told")
	}
}

func TestOrderlyRestartDeletesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, d := mem.New(), &testDisk{}
		for range claimsKept + 10 {
			p := runOn(t, store, d)
			p.requireOwner(t)
			after(2 * leaseTick)
			p.requireOwner(t)
			require.NoError(t, p.Close(t.Context()))
			require.Error(t, p.MayDelete())
		}
		keys := 0
		for info, err := range store.List(t.Context(), "owner/broker-5/", "") {
			require.NoError(t, err)
			require.Contains(t, info.Key, "owner/broker-5/0000000000000000")
			keys++
		}
		require.LessOrEqual(t, keys, claimsKept+1)
		require.GreaterOrEqual(t, keys, claimsKept)
	})
}

func TestKilledProcessIsFollowedWhenItsLeaseHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, d := mem.New(), &testDisk{}
		first := runOn(t, store, d)
		after(10 * leaseTick)
		first.requireOwner(t)
		first.kill()
		second := runOn(t, store, d)
		second.requireWaiting(t)
		after(takeoverWaitIntervals * leaseTick)
		second.requireWaiting(t)
		require.ErrorIs(t, second.MayDelete(), ErrAwaitsClaim)
		require.ErrorIs(t, first.MayDelete(), ErrClaimUncertain, "it could not have deleted any more")
		require.NotErrorIs(t, first.MayDelete(), ErrAwaitsClaim)
		after(leaseTick)
		second.requireOwner(t)
		// A kill while it waits is no different.
		second.kill()
		third := runOn(t, store, d)
		third.kill()
		fourth := runOn(t, store, d)
		after((takeoverWaitIntervals + 1) * leaseTick)
		fourth.requireOwner(t)
	})
}

func TestAWaitThatOutlastsItsTimeIsNoLongerOrdinary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, d := mem.New(), &testDisk{}
		runOn(t, store, d).kill()
		second := runOn(t, store, d)
		second.kill() // it takes no further step
		after(second.lease.ordinaryWaitMax())
		require.ErrorIs(t, second.MayDelete(), ErrAwaitsClaim)
		after(leaseTick)
		require.ErrorIs(t, second.MayDelete(), ErrClaimUncertain)
		require.NotErrorIs(t, second.MayDelete(), ErrAwaitsClaim)
	})
}

func TestCloneBesideItsOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, d := mem.New(), &testDisk{}
		original := runOn(t, store, d)
		after(10 * leaseTick)
		after(leaseTick / 2)
		clone := runOn(t, store, d.clone())
		for range 3 {
			if clone.MayDelete() != nil && len(clone.errorLines()) > 0 {
				break
			}
			clone.requireWaiting(t)
			after(leaseTick)
		}
		clone.requireRefused(t)
		after(100 * leaseTick)
		clone.requireRefused(t)
		original.requireOwner(t)
		// The clone has left nothing behind that would stop the original.
		require.NoError(t, clone.Close(t.Context()))
		require.NoError(t, original.Close(t.Context()))
		runOn(t, store, d).requireOwner(t)
	})
}

func TestCloneOfAStoppedOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, d := mem.New(), &testDisk{}
		require.NoError(t, runOn(t, store, d).Close(t.Context()))
		copied := d.clone()
		clone := runOn(t, store, copied)
		clone.requireOwner(t)
		// The original refuses, while the clone runs and when it has stopped.
		original := runOn(t, store, d)
		original.requireRefused(t)
		after(100 * leaseTick)
		clone.requireOwner(t)
		original.requireRefused(t)
		require.NoError(t, original.Close(t.Context()))
		require.NoError(t, clone.Close(t.Context()))
		original = runOn(t, store, d)
		original.requireRefused(t)
		require.NoError(t, original.Close(t.Context()))
		// Until a person says that it is the one to keep; then the clone refuses.
		d.data = nil
		original = runOn(t, store, d)
		original.requireOwner(t)
		runOn(t, store, copied).requireRefused(t)
		original.requireOwner(t)
	})
}

// Removing the record does not take the store from a process that runs.
func TestRecordRemovedBesideARunningProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		one := runOn(t, store, &testDisk{})
		after(leaseTick / 2) // else one may replace its claim while the other reads it
		other := runOn(t, store, &testDisk{})
		other.requireWaiting(t)
		after(3 * leaseTick)
		other.requireRefused(t)
		one.requireOwner(t)
	})
}

func TestRunningOwnerFindsAHigherClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, d := mem.New(), &testDisk{}
		flaky := &pausedStore{Store: store}
		original := runOn(t, flaky, d)
		after(2 * leaseTick)
		flaky.pause(true) // a network that is cut
		clone := runOn(t, store, d.clone())
		after(leaseValidIntervals * leaseTick)
		require.ErrorIs(t, original.MayDelete(), ErrClaimUncertain)
		after(2 * leaseTick)
		clone.requireOwner(t)
		require.Error(t, original.MayDelete())
		flaky.pause(false)
		after(2 * leaseTick)
		original.requireRefused(t)
		clone.requireOwner(t)
	})
}

func TestOutageHoldsDeletionsUpOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flaky := &pausedStore{Store: mem.New()}
		p := runOn(t, flaky, &testDisk{})
		flaky.pause(true)
		after(time.Hour)
		require.ErrorIs(t, p.MayDelete(), ErrClaimUncertain)
		flaky.pause(false)
		after(leaseTick)
		p.requireOwner(t)
	})
}

// A deletion is cancelled when the lease ends, but not while it is being renewed.
func TestDeletionsEndWithTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flaky := &pausedStore{Store: mem.New()}
		p := runOn(t, flaky, &testDisk{})
		require.NoError(t, p.WhileOwner(t.Context(), func(ctx context.Context) error {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(20 * leaseTick):
				return nil
			}
		}))
		flaky.pause(true)
		began := time.Now()
		err := p.WhileOwner(t.Context(), func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		require.ErrorIs(t, err, ErrClaimUncertain)
		require.LessOrEqual(t, time.Since(began), leaseValidIntervals*leaseTick)
	})
}

func TestEmptiedStoreIsHeldOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, d := mem.New(), &testDisk{}
		p := runOn(t, store, d)
		after(3 * leaseTick)
		empty := func() {
			for info, err := range store.List(t.Context(), "", "") {
				require.NoError(t, err)
				require.NoError(t, store.Delete(t.Context(), info.Key))
			}
		}
		empty()
		after(leaseTick)
		require.NoError(t, p.MayDelete())
		location, _ := p.Location()
		p.kill()
		empty()
		p = runOn(t, store, d)
		again, _ := p.Location()
		require.NotEqual(t, location, again, "nothing says that it is the same: no live segments")
		p.requireOwner(t)
	})
}

// A bucket and a disk of the release before claims are taken up.
func TestStoreOfAReleaseWithoutClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		before := NewOwnership(OwnershipConfig{Store: store, ClusterID: "ours"})
		layout, err := before.Check(t.Context())
		require.NoError(t, err)
		p := runOn(t, store, &testDisk{})
		p.requireOwner(t)
		again, err := p.Check(t.Context())
		require.NoError(t, err)
		require.Equal(t, layout, again)
		// The earlier release passes over claims.
		_, found, err := before.PeekOwner(t.Context(), time.Second)
		require.NoError(t, err)
		require.True(t, found)
	})
}

// Of many copies that start at the same time one owns the location.
func TestClonesRace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, kill := range []bool{false, true} {
			store, d := mem.New(), &testDisk{}
			first := runOn(t, store, d)
			if kill {
				first.kill()
			} else {
				require.NoError(t, first.Close(t.Context()))
			}
			var clones []*testProcess
			for range 8 {
				clones = append(clones, runOn(t, store, d.clone()))
			}
			for range 20 {
				after(leaseTick / 2)
				owners := 0
				for _, c := range clones {
					if c.MayDelete() == nil {
						owners++
					}
				}
				require.LessOrEqual(t, owners, 1)
			}
			owners := 0
			for _, c := range clones {
				if c.MayDelete() == nil {
					owners++
					continue
				}
				c.requireRefused(t)
			}
			require.Equal(t, 1, owners)
		}
	})
}

func TestLeaseIntervalIsBounded(t *testing.T) {
	require.Equal(t, LeaseIntervalMin, newLease(LeaseConfig{Interval: 1}).cfg.Interval)
	require.Equal(t, LeaseIntervalMax, newLease(LeaseConfig{Interval: time.Hour}).cfg.Interval)
	require.Zero(t, newLease(LeaseConfig{}).cfg.Interval)
}

// pausedStore fails every put while it is paused.
type pausedStore struct {
	objstore.Store
	mu     sync.Mutex
	paused bool
}

func (s *pausedStore) pause(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paused = on
}

func (s *pausedStore) Put(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	s.mu.Lock()
	paused := s.paused
	s.mu.Unlock()
	if paused {
		return objstore.Info{}, errors.New("cut")
	}
	return s.Store.Put(ctx, key, body, o)
}

// hungStore blocks its puts, whatever their contexts say, from the start of a hang until back is closed.
type hungStore struct {
	objstore.Store
	hangs atomic.Bool
	back  chan struct{}
}

func (s *hungStore) Put(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	if s.hangs.Load() {
		<-s.back
	}
	return s.Store.Put(ctx, key, body, o)
}

func TestAHungStoreDoesNotHoldAStopUp(t *testing.T) {
	for _, hungFor := range []time.Duration{0, 2 * leaseTick} { // the release hangs, or a renewal does
		synctest.Test(t, func(t *testing.T) {
			store := &hungStore{Store: mem.New(), back: make(chan struct{})}
			defer close(store.back)
			p := runOn(t, store, &testDisk{})
			p.requireOwner(t)
			store.hangs.Store(true)
			after(hungFor)
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			require.NoError(t, p.Close(ctx))
			require.Equal(t, time.Second+cancelledCallMax, time.Since(began))
		})
	}
}
