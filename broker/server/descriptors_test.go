package server

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// fixedShare is a share of descriptors that a test sets.
type fixedShare struct{ open, most atomic.Int64 }

func (f *fixedShare) SetClients(open int) { f.open.Store(int64(open)) }
func (f *fixedShare) ClientsMax() int     { return int(f.most.Load()) }
func (f *fixedShare) AdmitsClient() bool  { return f.open.Load() < f.most.Load() }

func TestIdleConnectionsGiveUpTheirDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		share := new(fixedShare)
		share.most.Store(2)
		s, m := startMemory(t, Config{Handler: &script{}, Descriptors: share})
		idle, active := m.dial(), m.dial()
		began := time.Now()
		late := m.dial()
		time.Sleep(reclaimIdleAfter / 2)
		requireServed(t, active)
		requireServed(t, late)
		require.Equal(t, reclaimIdleAfter, time.Since(began), "a new client waits until another is idle")
		ended(t, idle)
		require.EqualValues(t, 2, share.open.Load())

		share.most.Store(1) // more nodes
		for range 5 {
			requireServed(t, active)
			time.Sleep(reclaimIdleAfter / 2)
		}
		require.EqualValues(t, 1, share.open.Load())
		ended(t, late)
		require.NoError(t, active.Close())
		closeNow(t, s)
	})
}
