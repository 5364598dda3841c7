package server

import (
	"encoding/binary"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/budget"
	"strandline/broker/wire"
)

const (
	largeBytes = 200 << 10
	testMemory = 3 << 20 // a class takes four requests of largeBytes
)

func padded(key int16, bytes int) []byte {
	body := make([]byte, bytes)
	body[3] = 1 // the acks of a produce request
	frame := append(request(key, 1), body...)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	return frame
}

func startWithBudget(t *testing.T, h *script) (*Server, *memory) {
	s, m := startMemory(t, Config{Handler: h, RequestMemory: testMemory})
	t.Cleanup(func() { closeNow(t, s) })
	return s, m
}

// sendFrom sends the bytes on each of n new connections, as far as the server reads them.
func sendFrom(m *memory, n int, bytes []byte) (conns []net.Conn) {
	for range n {
		c := m.dial()
		conns = append(conns, c)
		go func() { _, _ = c.Write(bytes) }()
	}
	synctest.Wait()
	return conns
}

func TestLargeRequestsWaitForMemory(t *testing.T) {
	for bytes, atOnce := range map[int]int{largeBytes: 4, testMemory + 1: 1} {
		synctest.Test(t, func(t *testing.T) {
			proceed := make(chan struct{})
			h := &script{serve: func(*wire.Request) (api.DeferredResponse, bool, error) {
				<-proceed
				return nil, false, nil
			}}
			s, m := startWithBudget(t, h)
			conns := sendFrom(m, 6, padded(wire.KeyProduce, bytes))
			started := h.startedNow()
			close(proceed)
			require.Len(t, started, atOnce)
			synctest.Wait()
			require.Zero(t, s.budget.Used(), "clients that read no response hold nothing")
			for _, c := range conns {
				readAnswer(t, c)
			}
		})
	}
}

func TestSomeRequestsNeverWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := startWithBudget(t, &script{})
		s.budget.Set(new(budget.Lease), budget.Ordinary, testMemory)
		waiting := sendFrom(m, 1, padded(wire.KeyProduce, largeBytes))[0]
		began := time.Now()
		require.True(t, answered(m.dial(), padded(wire.KeyProduce, 60<<10)))
		for _, key := range []kmsg.Key{kmsg.Fetch, kmsg.ConsumerGroupHeartbeat, kmsg.DeleteRecords, kmsg.DeleteTopics} {
			require.True(t, answered(m.dial(), padded(key.Int16(), largeBytes)))
		}
		require.NoError(t, s.Close(t.Context()), "nor does a stop")
		ended(t, waiting)
		require.Zero(t, time.Since(began))
	})
}

func TestDeferredAndPipelinedRequestsHoldNoMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := startWithBudget(t, &script{serve: func(q *wire.Request) (api.DeferredResponse, bool, error) {
			return newLater(q), false, nil
		}})
		c := m.dial()
		for range 20 {
			_, err := c.Write(padded(wire.KeyProduce, largeBytes))
			require.NoError(t, err)
		}
		go func() { _, _ = c.Write(padded(wire.KeyMetadata, largeBytes)) }()
		synctest.Wait()
		require.Zero(t, s.budget.Used())
	})
}

func TestStalledSendersMakeRoom(t *testing.T) {
	large, huge := padded(wire.KeyProduce, largeBytes), padded(wire.KeyProduce, testMemory)
	for _, c := range []struct {
		sent []byte
		wait time.Duration
	}{
		{large[:4], 0},
		{large[:10_000], 0},
		{huge[:100_000], 0},
		{large[:largeBytes], (checksUntilStalled + 1) * frozenCheckInterval},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, m := startWithBudget(t, &script{})
			sendFrom(m, 50, c.sent)
			began := time.Now()
			require.True(t, answered(m.dial(), large))
			require.Equal(t, c.wait, time.Since(began))
		})
	}
}

func TestSlowSendersStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, m := startWithBudget(t, &script{})
		const part = testMemory / 16
		frame := padded(wire.KeyProduce, testMemory)
		slow := sendFrom(m, 1, frame[:part])[0]
		time.Sleep(time.Minute + frozenCheckInterval/2) // nobody waits yet
		waiting := sendFrom(m, 1, frame)[0]
		for i := 1; i < 15; i++ {
			_, _ = slow.Write(frame[i*part:][:part])
			time.Sleep(2 * time.Second)
		}
		require.True(t, answered(slow, frame[15*part:]))
		readAnswer(t, waiting)
	})
}

func TestHungHandlersGiveUpTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, m := startWithBudget(t, &script{serve: func(q *wire.Request) (api.DeferredResponse, bool, error) {
			if len(q.Body) == largeBytes {
				<-t.Context().Done()
			}
			return nil, false, nil
		}})
		sendFrom(m, 4, padded(wire.KeyProduce, largeBytes))
		began := time.Now()
		require.True(t, answered(m.dial(), padded(wire.KeyProduce, largeBytes+1)))
		require.Equal(t, checksUntilHung*frozenCheckInterval, time.Since(began))
	})
}

func TestAnIdleConnectionKeepsNoRequestOrResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := startWithBudget(t, &script{})
		require.True(t, answered(m.dial(), padded(wire.KeyProduce, largeBytes)))
		synctest.Wait()
		require.Len(t, s.conns, 1)
		for c := range s.conns {
			require.Nil(t, c.out.Buf)
			require.Nil(t, c.q.Body)
		}
	})
}
