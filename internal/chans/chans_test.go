package chans

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSignalDoesNotBlock(t *testing.T) {
	c := make(chan struct{}, 1)
	Signal(c)
	Signal(c)
	require.Len(t, c, 1)
}

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		require.True(t, Sleep(ctx, 2*time.Second))
		require.False(t, Sleep(ctx, 2*time.Second))
		require.Equal(t, 3*time.Second, time.Since(began))
	})
}

func TestEvery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		now := make(chan struct{}, 1)
		Signal(now)
		began := time.Now()
		var calls []time.Duration
		Every(ctx, time.Second, now, func(context.Context) { calls = append(calls, time.Since(began)) })
		require.Equal(t, []time.Duration{0, time.Second, 2 * time.Second}, calls)
	})
}
