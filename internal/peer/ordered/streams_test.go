package ordered

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/peer"
)

func TestCallsArriveInOrderAndRepliesInAnyOrder(t *testing.T) {
	bubble(t, func(k *kit) {
		texts := []string{"a", strings.Repeat("b", 2*reusedBufferBytesMax), "", "d"}
		var outcomes []chan string
		for _, s := range texts {
			outcomes = append(outcomes, k.call(2, text(s)))
		}
		for _, c := range slices.Backward(received(k.served)) {
			require.Equal(k, texts[len(texts)-1], c.text)
			require.EqualValues(k, 1, c.from)
			texts = texts[:len(texts)-1]
			c.reply(text("more"))
			c.reply(text(c.text))
			c.reply(text("after the last"))
			require.Equal(k, []string{"more", c.text}, received(outcomes[len(texts)]))
		}
		require.Empty(k, texts)
	})
}

func TestTheEndOfAStreamFailsItsCallsAndRepeatsNone(t *testing.T) {
	for name, end := range map[string]func(*kit, servedCall){
		"dropped":         func(k *kit, _ servedCall) { k.caller.Drop(2) },
		"reset":           func(k *kit, _ servedCall) { k.net.Reset("b1", "b2") },
		"malformed call":  func(k *kit, _ servedCall) { k.call(2, func(b []byte) []byte { return append(b, 9) }) },
		"oversized call":  func(k *kit, _ servedCall) { k.call(2, text(strings.Repeat("x", testBytesMax))) },
		"oversized reply": func(_ *kit, c servedCall) { c.reply(text(strings.Repeat("x", testBytesMax))) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(k *kit) {
				first := k.call(2, text("first"))
				old := k.next()
				end(k, old)
				require.Equal(k, []string{failed}, received(first))
				require.Error(k, old.stream.Err())

				second := k.call(2, text("second"))
				c := k.next()
				old.reply(text("late")) // both calls have the id 1
				c.reply(text(c.text))
				require.Equal(k, []string{"second"}, received(second))
				require.Empty(k, received(first))
			})
		})
	}
}

// O1 and O2.
func TestOrderHoldsWhileStreamsBreak(t *testing.T) {
	for seed := range uint64(10) {
		bubble(t, func(k *kit) {
			rng := rand.New(rand.NewPCG(seed, 0))
			k.net.SetLatency(time.Millisecond)
			var outcomes []chan string
			last, answered := servedCall{}, 0
			for i := range 100 {
				outcomes = append(outcomes, k.call(2, text(fmt.Sprintf("%03d", i))))
				<-time.After(time.Duration(rng.IntN(2000)) * time.Microsecond)
				for _, c := range received(k.served) {
					require.Greater(k, c.text, last.text, "seed %d", seed)
					if last.stream != nil && last.stream != c.stream {
						require.Error(k, last.stream.Err(), "seed %d", seed)
					}
					c.reply(text(c.text))
					last = c
				}
				switch synctest.Wait(); rng.IntN(40) {
				case 0:
					k.caller.Drop(2)
				case 1:
					k.net.Reset("b1", "b2")
				}
				synctest.Wait()
			}
			k.caller.Close()
			for i, outcome := range outcomes {
				require.Len(k, outcome, 1, "seed %d, call %d", seed, i)
				if got := <-outcome; got != failed {
					require.Equal(k, fmt.Sprintf("%03d", i), got, "seed %d", seed)
					answered++
				}
			}
			require.Positive(k, answered, "seed %d", seed)
		})
	}
}

// O2: the server gets no sign that the old process is gone.
func TestANewStreamEndsTheOldOneOfThatBroker(t *testing.T) {
	bubble(t, func(k *kit) {
		k.call(2, text("old"))
		old := k.next()
		k.net.Host("b1").Vanish()
		require.NoError(k, k.start(3).Call(k.Context(), 2, text("other"), Callbacks{}))
		other := k.next()
		require.NoError(k, old.stream.Err())

		k.caller = k.start(1)
		k.call(2, text("new"))
		require.NoError(k, k.next().stream.Err())
		require.Error(k, old.stream.Err())
		require.NoError(k, other.stream.Err())
	})
}

// The test plays the server, to pin the bytes that other releases read and write.
func TestFramesAreSentOnlyAfterTheServerTakesTheStream(t *testing.T) {
	bubble(t, func(k *kit) {
		conns := make(chan net.Conn, 1)
		k.server.cfg.Mesh.HandleStream(testKind, peer.InterBroker, func(c net.Conn, _ peer.Identity) { conns <- c })
		outcome := k.call(2, text("a"))
		conn := <-conns
		defer conn.Close()
		exchange := func(frame []byte) []byte {
			_, err := conn.Write(frame)
			require.NoError(k, errors.Join(err, conn.SetReadDeadline(time.Now().Add(time.Millisecond))))
			got, _ := io.ReadAll(conn) // ends at the deadline
			return got
		}
		pingFrame := []byte{0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0}
		require.Empty(k, exchange(nil))
		require.Equal(k, []byte{0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 1, 1, 'a'}, exchange(pingFrame))
		<-time.After(pingInterval)
		require.Equal(k, pingFrame, exchange([]byte{0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 1, 1, 'b'}))
		require.Equal(k, []string{"b"}, received(outcome))
		<-time.After(time.Minute)
		require.Empty(k, exchange(nil), "an idle stream sends no pings")
	})
}

func TestASlowCallFailsOnlyIfTheBrokerIsSilent(t *testing.T) {
	bubble(t, func(k *kit) {
		outcome := k.call(2, text("slow"))
		<-time.After(time.Minute + pingInterval/2)
		require.Equal(k, "slow", k.next().text)
		k.net.Host("b2").Freeze()
		<-time.After(silentIntervalsMax * pingInterval)
		require.Empty(k, received(outcome))
		<-time.After(pingInterval)
		require.Equal(k, []string{failed}, received(outcome))
	})
}

func TestUnansweredCallsAreBounded(t *testing.T) {
	bubble(t, func(k *kit) {
		for range testCallsMax {
			require.NoError(k, k.caller.Call(k.Context(), 2, text("expects no reply"), Callbacks{}))
			k.call(2, text("counts"))
		}
		require.ErrorIs(k, k.caller.Call(k.Context(), 2, text("refused"), Callbacks{}), ErrBusy)
		calls := received(k.served)
		require.Len(k, calls, 2*testCallsMax)
		calls[1].reply(text("done"))
		synctest.Wait()
		k.call(2, text("fits"))
		require.Equal(k, "fits", k.next().text)
	})
}

func TestUnsentBytesAreBounded(t *testing.T) {
	bubble(t, func(k *kit) {
		k.net.Cut("b1", "b2")
		half := text(strings.Repeat("x", testBytesMax/2))
		k.call(2, half)
		second := k.call(2, half)
		require.Empty(k, received(second))
		require.Equal(k, []string{failed}, received(k.call(2, half)))
		require.Equal(k, []string{failed}, received(second))
	})
}

func TestCallsThatCannotBeSent(t *testing.T) {
	bubble(t, func(k *kit) {
		ctx, cancel := context.WithCancel(k.Context())
		cancel()
		require.ErrorIs(k, k.caller.Call(ctx, 2, text("cancelled"), Callbacks{}), ErrEnded)
		require.Equal(k, []string{failed}, received(k.call(3, text("broker is down"))))
		require.Equal(k, []string{failed}, received(k.call(9, text("broker is unknown"))))
		k.server.Close()
		require.Equal(k, []string{failed}, received(k.call(2, text("server is closed"))))
		k.caller.Close()
		require.ErrorIs(k, k.caller.Call(k.Context(), 2, text("caller is closed"), Callbacks{}), ErrEnded)
		require.Empty(k, received(k.served))
	})
}
