package hostdial

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type connTo struct {
	net.Conn
	ip string
}

func fakeConnect(ctx context.Context, ip string) (net.Conn, error) {
	switch ip {
	case "silent":
		<-ctx.Done()
		return nil, ctx.Err()
	case "refusing":
		return nil, syscall.ECONNREFUSED
	}
	return connTo{ip: ip}, nil
}

func TestDialsWhileTheNameServerChanges(t *testing.T) {
	const timeout, slow = 5 * time.Second, 20 * time.Second
	gone, broken := &net.DNSError{IsNotFound: true}, &net.DNSError{IsTemporary: true}
	type step struct {
		why     string
		delay   time.Duration
		answer  string
		failure error
		reaches string
		fails   error
		takes   time.Duration
	}
	synctest.Test(t, func(t *testing.T) {
		steps := make(chan step, 1)
		r := resolver{lookupHost: func(context.Context, string) ([]string, error) {
			s := <-steps
			time.Sleep(s.delay)
			return strings.Fields(s.answer), s.failure
		}}
		for _, s := range []step{
			{why: "nothing is known", delay: slow, answer: "a", fails: ErrSlowLookup, takes: timeout},
			{why: "the late answer is kept", delay: slow, answer: "b", reaches: "a", takes: lookupPatience},
			{why: "a late change is found", delay: slow, answer: "b", reaches: "b", takes: lookupPatience},
			{why: "a prompt change is found at once", answer: "c", reaches: "c"},
			{why: "a failure changes nothing", failure: broken, reaches: "c"},
			{why: "the name is removed", failure: gone, fails: gone},
			{why: "and stays forgotten", failure: broken, fails: broken},
			{why: "each address is tried", answer: "refusing silent d", reaches: "d", takes: nextAddressDelay},
			{why: "the node ends", answer: "refusing", fails: syscall.ECONNREFUSED},
			{why: "no wait to refuse", delay: slow, answer: "silent", fails: syscall.ECONNREFUSED, takes: lookupPatience},
			{why: "a silent old address costs nothing", delay: time.Second, answer: "e", reaches: "e", takes: time.Second},
		} {
			steps <- s
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			began := time.Now()
			conn, err := r.dial(ctx, "node", fakeConnect)
			cancel()
			require.ErrorIs(t, err, s.fails, s.why)
			reached, _ := conn.(connTo)
			require.Equal(t, s.reaches, reached.ip, s.why)
			require.Equal(t, s.takes, time.Since(began), s.why)
			time.Sleep(time.Hour)
		}
	})
}

func TestAServiceBehindASlowNameServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow = 15 * time.Second
		r := resolver{service: true}
		r.lookupHost = func(context.Context, string) ([]string, error) {
			time.Sleep(slow)
			return []string{"a", "b", "c", "::d"}, nil
		}
		reached := map[string]bool{}
		dial := func(times int) time.Duration {
			began := time.Now()
			for range times {
				conn, err := r.dial(t.Context(), "store", fakeConnect)
				require.NoError(t, err)
				to, _ := conn.(connTo)
				reached[to.ip] = true
			}
			return time.Since(began)
		}
		require.Equal(t, slow, dial(1))
		require.Equal(t, lookupPatience, dial(200))
		require.Equal(t, map[string]bool{"a": true, "b": true, "c": true}, reached)
		time.Sleep(slow + serviceAnswerAgeMax)
		require.Equal(t, slow, dial(1), "an old answer is not used")
	})
}
