package disk

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestHungBackgroundLoadsBlockNoReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun atomic.Int32
		hung := make(chan struct{})
		load := func() {
			begun.Add(1)
			<-hung
		}
		for range backgroundLoadsMax + queuedLoadsMax {
			require.True(t, LoadInBackground(load))
		}
		require.False(t, LoadInBackground(load))
		synctest.Wait()
		require.EqualValues(t, backgroundLoadsMax, begun.Load())

		empty, err := OS().Create(t.TempDir() + "/f")
		require.NoError(t, err)
		h := NewHandle(empty, nil)
		defer h.Release()
		var a ReadAhead
		for i := range int64(3) {
			a.Load(h, i*mib, (i+1)*mib)
		}

		close(hung)
		synctest.Wait()
		require.EqualValues(t, backgroundLoadsMax+queuedLoadsMax, begun.Load())
		require.Zero(t, backgroundLoads.running)
	})
}
