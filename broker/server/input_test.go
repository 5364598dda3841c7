package server

import (
	"context"
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/extension"
	"strandline/broker/wire"
)

// slowHandler takes a second for each request, unless that is cancelled. A fetch waits for ever.
type slowHandler struct{ finished chan int32 }

func (h slowHandler) Serve(
	ctx context.Context, _ *api.Conn, q *wire.Request, out *wire.Out,
) (api.DeferredResponse, error) {
	if q.Key == wire.KeyFetch {
		return newLater(q), nil
	}
	select {
	case <-time.After(time.Second):
		h.finished <- q.CorrelationID
	case <-ctx.Done():
	}
	answer(out, q.CorrelationID)
	return nil, nil
}

func schemaRequest(correlation int32) []byte {
	b := append(request(kmsg.DescribeCluster.Int16(), correlation), 0)
	b = append(b, extension.SchemasPath...)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

// TestOnlyChangesOutliveTheirClient (S5).
func TestOnlyChangesOutliveTheirClient(t *testing.T) {
	for _, first := range []kmsg.Key{kmsg.ListOffsets, kmsg.DescribeGroups, kmsg.Fetch} {
		synctest.Test(t, func(t *testing.T) {
			h := slowHandler{make(chan int32, 10)}
			s, m := startMemory(t, Config{Handler: h})
			defer closeNow(t, s)
			c := m.dial()
			for _, b := range [][]byte{
				request(first.Int16(), 1),
				request(wire.KeyDeleteTopics, 2),
				request(kmsg.ListOffsets.Int16(), 3),
				request(wire.KeyProduce, 4),
				schemaRequest(5),
			} {
				_, err := c.Write(b)
				require.NoError(t, err)
			}
			require.NoError(t, c.Close())
			time.Sleep(time.Minute)
			require.Len(t, h.finished, 3, first.Name())
			require.Equal(t, []int32{2, 4, 5}, []int32{<-h.finished, <-h.finished, <-h.finished})
			require.Zero(t, valueOf(t, s.cfg.Metrics.connections))
		})
	}
}

// TestWatchedClientsGetTheirAnswers: neither the watch nor a stop of the server cuts a slow request short.
func TestWatchedClientsGetTheirAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := slowHandler{make(chan int32, 10)}
		s, m := startMemory(t, Config{Handler: h})
		c := m.dial()
		lookup := kmsg.ListOffsets.Int16()
		for part := range slices.Chunk(requests(lookup, 1, 2, 3), 5) {
			_, err := c.Write(part)
			require.NoError(t, err)
		}
		for i := range int32(3) {
			require.Equal(t, i+1, readAnswer(t, c))
		}
		_, err := c.Write(request(lookup, 4))
		require.NoError(t, err)
		time.Sleep(2 * watchDelay)
		closed := make(chan error)
		go func() { closed <- s.Close(t.Context()) }()
		require.Equal(t, int32(4), readAnswer(t, c))
		require.NoError(t, <-closed)
		require.Len(t, h.finished, 4)
	})
}
