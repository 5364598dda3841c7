package httpstore

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The credentials of these tests are their own expiry.

func TestCredentialsAreNeverUsedCloseToTheirExpiry(t *testing.T) {
	for life, margin := range map[time.Duration]time.Duration{time.Hour: time.Minute, 8 * time.Second: 2 * time.Second} {
		for _, pause := range []time.Duration{life / 100, life - margin} {
			synctest.Test(t, func(t *testing.T) {
				var r Renewer[time.Time]
				var fetches atomic.Int64
				start := time.Now()
				for range 300 {
					expiry, _, err := r.Get(t.Context(), func() (time.Time, time.Time, error) {
						fetches.Add(1)
						return time.Now().Add(life), time.Now().Add(life), nil
					})
					require.NoError(t, err)
					require.Greater(t, time.Until(expiry), margin)
					time.Sleep(pause)
				}
				require.LessOrEqual(t, fetches.Load(), int64(2*time.Since(start)/life)+1)
			})
		}
	}
}

func TestAFailingIssuerIsNotNoticedWhileTheCredentialsWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Renewer[time.Time]
		var failures atomic.Int64
		fails := func() (_, _ time.Time, _ error) {
			failures.Add(1)
			time.Sleep(time.Second / 2)
			return time.Time{}, time.Time{}, CredentialsError{Cause: io.EOF}
		}
		isRenewal := func() bool {
			_, _, err := r.Get(t.Context(), fails)
			failure, ok := errors.AsType[CredentialsError](err)
			require.True(t, ok, err)
			return failure.IsRenewal
		}
		require.False(t, isRenewal())
		end := time.Now().Add(time.Hour)
		_, _, err := r.Get(t.Context(), func() (time.Time, time.Time, error) { return end, end, nil })
		require.NoError(t, err)

		failures.Store(0)
		for time.Until(end) > expiryMargin {
			before := time.Now()
			got, cached, err := r.Get(t.Context(), fails)
			require.NoError(t, err)
			require.True(t, cached)
			require.Equal(t, end, got)
			require.Zero(t, time.Since(before))
			time.Sleep(time.Second)
		}
		require.EqualValues(t, (RenewalLead-expiryMargin)/renewalPause, failures.Load())
		require.True(t, isRenewal())
	})
}

func TestPermanentCredentialsStayUntilTheyAreDiscarded(t *testing.T) {
	var r Renewer[int]
	issued := 0
	get := func(ctx context.Context) int {
		got, _, err := r.Get(ctx, func() (int, time.Time, error) {
			issued++
			return issued, time.Time{}, nil
		})
		require.NoError(t, err)
		return got
	}
	require.Equal(t, 1, get(t.Context()))
	r.Discard(7)
	require.Equal(t, 1, get(t.Context()))
	r.Discard(1)
	require.Equal(t, 2, get(t.Context()))
}

func TestARefreshKeepsTheCredentialsUntilNewOnesArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Renewer[int]
		var asked int
		var refusal error
		fetch := func() (int, time.Time, error) {
			asked++
			return asked, time.Now().Add(time.Hour), refusal
		}
		get := func() int {
			synctest.Wait()
			got, _, err := r.Get(t.Context(), fetch)
			require.NoError(t, err)
			return got
		}
		require.Equal(t, 1, get())

		refusal = CredentialsError{Cause: context.DeadlineExceeded}
		r.Refresh(fetch)
		require.Equal(t, 1, get())

		refusal = nil
		time.Sleep(renewalPause - time.Nanosecond)
		r.Refresh(fetch)
		require.Equal(t, 1, get())

		time.Sleep(time.Nanosecond)
		r.Refresh(fetch)
		require.Equal(t, 3, get())
	})
}
