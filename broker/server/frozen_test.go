package server

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/api"
	"strandline/broker/wire"
	"strandline/internal/disk"
)

// pooledHandler answers with memory of the pool whose index is the correlation id.
type pooledHandler struct {
	pools   []*disk.MemoryPool
	data    []byte
	freed   chan int32
	deleted *atomic.Bool
}

func (h pooledHandler) Serve(
	_ context.Context, _ *api.Conn, q *wire.Request, out *wire.Out,
) (api.DeferredResponse, error) {
	id := q.CorrelationID
	out.Begin(id, false)
	defer out.End()
	region := h.pools[id].Region(h.data, func() { h.freed <- id })
	region.Deleted = h.deleted
	return nil, out.AddRegion(region, wire.RemoteTier)
}

// TestFrozenClientsYieldWhatOthersNeed (S6).
func TestFrozenClientsYieldWhatOthersNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow, elsewhere, older, newer = 0, 1, 2, 3
		var scarce, plenty disk.MemoryPool
		h := pooledHandler{
			pools:   []*disk.MemoryPool{slow: &scarce, elsewhere: &plenty, older: &scarce, newer: &scarce},
			data:    make([]byte, droppedBytesPerCheck),
			freed:   make(chan int32, 4),
			deleted: new(atomic.Bool),
		}
		s, m := startMemory(t, Config{Handler: h})
		defer closeNow(t, s)
		var clients []net.Conn
		runChecks := func(n int) {
			for range n {
				_, err := io.CopyN(io.Discard, clients[slow], 64<<10)
				require.NoError(t, err)
				time.Sleep(frozenCheckInterval)
				synctest.Wait()
			}
		}
		for id := range int32(len(h.pools)) {
			clients = append(clients, m.dial())
			_, err := clients[id].Write(request(wire.KeyFetch, id))
			require.NoError(t, err)
			runChecks(2)
		}
		runChecks(2 * checksUntilFrozen)
		require.Empty(t, h.freed, "nobody needs the memory")

		scarce.BeginWait()
		for _, id := range []int32{older, newer} {
			runChecks(1)
			require.Len(t, h.freed, 1)
			require.Equal(t, id, <-h.freed)
		}
		runChecks(2 * checksUntilFrozen)
		require.Empty(t, h.freed)
		require.Equal(t, 2.0, valueOf(t, s.cfg.Metrics.closed.WithLabelValues(reasonFrozen)))

		h.deleted.Store(true)
		runChecks(checksUntilFileYielded)
		require.Len(t, h.freed, 1)
		require.Equal(t, int32(elsewhere), <-h.freed)
	})
}
