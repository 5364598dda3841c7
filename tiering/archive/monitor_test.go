package archive_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

// guarded puts a guard and a source of faults in front of the world's store. The
// claim is renewed at the default interval.
func (w *world) guarded() (*faultstore.Store, *bytes.Buffer) {
	faults, log := faultstore.New(w.store, 1), new(bytes.Buffer)
	w.cfg.Store = objstore.NewGuard(faults, objstore.GuardConfig{})
	w.cfg.Ownership = location.NewOwnership(location.OwnershipConfig{
		Store:     w.cfg.Store,
		ClusterID: "c",
		Lease:     location.LeaseConfig{Interval: 10 * time.Second},
	})
	w.cfg.Ownership.Start()
	w.t.Cleanup(func() { require.NoError(w.t, w.cfg.Ownership.Close(context.Background())) })
	w.cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	return faults, log
}

func TestAnOutageShowsWithinSeconds(t *testing.T) {
	for name, c := range map[string]struct {
		rule            faultstore.Rule
		atStart, upload bool
		within          time.Duration
	}{
		"hangs while idle":     {rule: faultstore.Rule{Hang: true}, within: 21 * time.Second},
		"hangs from the start": {rule: faultstore.Rule{Hang: true}, atStart: true, within: 11 * time.Second},
		"only uploads hang": {
			rule: faultstore.Rule{Verb: objstore.VerbPut, Hang: true}, upload: true, within: 12 * time.Second,
		},
		"is gone while idle": {rule: faultstore.Rule{Class: objstore.ErrUnavailable}, within: 14 * time.Second},
		"denies while idle":  {rule: faultstore.Rule{Class: objstore.ErrAccess}, within: 11 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				faults, log := w.guarded()
				if c.atStart {
					faults.Add(c.rule)
					w.start()
				} else {
					w.start()
					w.pass(10*time.Second + time.Millisecond) // just after a renewal
					require.True(t, w.a.Store().OK)
					faults.Add(c.rule)
				}
				if c.upload {
					w.replicas[0].AddSegment(3, 100)
				}
				w.pass(c.within)
				for second := range 200 {
					require.False(t, w.a.Store().OK, "second %d", second)
					require.NotEmpty(t, w.a.Store().LastError.Text)
					w.pass(time.Second)
				}
				faults.Clear()
				w.pass(45 * time.Second)
				require.True(t, w.a.Store().OK)
				require.Equal(t, 1, strings.Count(log.String(), "level=ERROR"), log.String())
				require.Equal(t, 1, strings.Count(log.String(), "can be used again"))
			})
		})
	}
}

// TestRequestsOfAnIdleBroker gives the figures of docs/sizing.md.
func TestRequestsOfAnIdleBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		faults, _ := w.guarded()
		faults.Add(faultstore.Rule{Delay: 30 * time.Millisecond})
		w.start()
		w.pass(time.Minute)
		all, gets := faults.AllCalls(), faults.Calls(objstore.VerbGet)
		w.pass(time.Hour)
		const brokerHours = 3 * 730
		all, gets = (faults.AllCalls()-all)*brokerHours, (faults.Calls(objstore.VerbGet)-gets)*brokerHours
		t.Logf("three brokers send %d requests a month, %d of them GET", all, gets)
		require.InDelta(t, 2_000_000, all, 100_000)
		require.True(t, w.a.Store().OK)
	})
}

func TestASlowStoreStaysOK(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		faults, log := w.guarded()
		faults.Add(faultstore.Rule{Delay: 4 * time.Second})
		w.replicas[0].AddSegment(3, 100)
		w.start()
		w.pass(5 * time.Minute)
		require.True(t, w.a.Store().OK)
		require.Empty(t, log.String())
	})
}

func TestTheKeyOfAnUploadLeftBehindNeverBecomesLive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		left := ""
		w.store.put = func(_ context.Context, key string) error {
			if !strings.HasSuffix(key, manifest.SegmentSuffix) || left != "" {
				return nil
			}
			left = key
			return fmt.Errorf("%w; %w", unavailable(key), objstore.ErrUploadNotAborted)
		}
		w.replicas[0].AddSegment(3, 100)
		w.start()
		w.pass(time.Minute)
		require.Len(t, w.live(w.replicas[0]), 1)
		require.NotEqual(t, left, w.live(w.replicas[0])[0].Key)
	})
}

func TestAStopDuringACheckOfTheOwnerBlamesNoStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		faults, log := faultstore.New(w.store, 1), new(bytes.Buffer)
		w.cfg.Ownership = location.NewOwnership(location.OwnershipConfig{Store: faults, ClusterID: "c"})
		w.cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
		w.start()
		w.pass(time.Second)
		faults.Add(faultstore.Rule{Hang: true})
		w.cfg.Ownership.ForgetCheck()
		w.replicas[0].AddSegment(3, 100)
		w.pass(2 * time.Second)
		require.NoError(t, w.a.Close())
		require.NotContains(t, log.String(), "level=ERROR")
	})
}
