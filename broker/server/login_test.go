package server

import (
	"context"
	"encoding/binary"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/security/sasl"
	"strandline/broker/wire"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

const goodToken = "\x00alice\x00secret"

// afterLogin passes ApiVersions to the product's handler. It fails the test if another
// request arrives without alice's login.
type afterLogin struct {
	t        testing.TB
	versions *api.Handler
}

type emptyCluster struct{ api.Cluster }

func (emptyCluster) Image() *image.Image { return image.Empty() }

func (a afterLogin) Serve(
	ctx context.Context, c *api.Conn, q *wire.Request, out *wire.Out,
) (api.DeferredResponse, error) {
	if q.Key == wire.KeyAPIVersions {
		return a.versions.Serve(ctx, c, q, out)
	}
	if c.Principal != "User:alice" {
		a.t.Errorf("key %d was served to %s", q.Key, c.Principal)
	}
	answer(out, q.CorrelationID)
	return nil, nil
}

func startWithLogins(t testing.TB, sockets int, sessionMax time.Duration) *memory {
	_, m := serverWithLogins(t, sockets, sessionMax)
	return m
}

func serverWithLogins(t testing.TB, sockets int, sessionMax time.Duration) (*Server, *memory) {
	s, m := startMemory(t, Config{
		Handler:    afterLogin{t, api.New(api.Config{Cluster: emptyCluster{}})},
		SASL:       plainLogins(t, sessionMax),
		MaxSockets: sockets,
	})
	t.Cleanup(func() { closeNow(t, s) })
	return s, m
}

func plainLogins(t testing.TB, sessionMax time.Duration) *sasl.Service {
	logins, err := sasl.New(sasl.Config{
		Broker: config.Broker{
			SASL: config.SASL{FailureDelay: 100 * time.Millisecond, Listeners: map[string]config.SASLListener{
				"TEST": {
					Enabled:      []string{config.Plain, config.SCRAM256},
					ReceiveBytes: 512 << 10,
					Mechanisms: map[string]config.SASLMechanism{
						config.Plain: {
							JAAS:       "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=secret;",
							SessionMax: sessionMax,
						},
						config.SCRAM256: {},
					},
				},
			}},
		},
	})
	require.NoError(t, err)
	return logins
}

func framed(req kmsg.Request) []byte { return kmsg.NewRequestFormatter().AppendRequest(nil, req, 1) }

func bare(token string) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...)
}

func handshake(version int16) []byte {
	return framed(&kmsg.SASLHandshakeRequest{Version: version, Mechanism: config.Plain})
}

func authenticate(token string) []byte {
	return framed(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(token)})
}

// answered sends each frame, and reports whether each got an answer.
func answered(c net.Conn, frames ...[]byte) bool {
	for _, frame := range frames {
		var size [4]byte
		_, _ = c.Write(frame)
		if _, err := io.ReadFull(c, size[:]); err != nil {
			return false
		}
		_, _ = io.CopyN(io.Discard, c, int64(binary.BigEndian.Uint32(size[:])))
	}
	return true
}

var produce = request(wire.KeyProduce, 1)

func TestBareTokensAfterHandshakeV0(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startWithLogins(t, 0, 0)
		require.True(t, answered(m.dial(), handshake(0), bare(goodToken), produce))
		began := time.Now()
		require.False(t, answered(m.dial(), handshake(0), bare("\x00a\x00b")))
		require.Equal(t, 100*time.Millisecond, time.Since(began), "a short token is checked like any other")
	})
}

func TestSE03ASessionEndsUnlessRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startWithLogins(t, 0, 10*time.Second)
		lazy, renews := m.dial(), m.dial()
		require.True(t, answered(lazy, handshake(1), authenticate(goodToken)))
		require.True(t, answered(renews, handshake(1), authenticate(goodToken)))
		time.Sleep(5 * time.Second)
		require.True(t, answered(lazy, produce))
		time.Sleep(15 * time.Second)
		require.False(t, answered(lazy, produce))
		require.True(t, answered(renews, handshake(1), authenticate(goodToken), produce, handshake(1)))
		require.False(t, answered(renews, produce), "in the middle of a re-authentication")
	})
}

// halfCloser is a connection that reports the end of its outgoing stream.
type halfCloser struct {
	net.Conn
	ended chan struct{}
}

func (h halfCloser) CloseWrite() error {
	close(h.ended)
	return nil
}

func TestAnExpiredLoginFirstAnswersItsWrites(t *testing.T) {
	for _, replicated := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			write := newLater(&wire.Request{CorrelationID: 1})
			h := &script{serve: func(*wire.Request) (api.DeferredResponse, bool, error) { return write, false, nil }}
			s, m := startMemory(t, Config{Handler: h, SASL: plainLogins(t, time.Second)})
			defer closeNow(t, s)
			halfClosed := make(chan struct{})
			m.wrap = func(c net.Conn) net.Conn { return halfCloser{c, halfClosed} }
			c := m.dial()
			send := func(correlation int32) {
				_, err := c.Write(request(wire.KeyProduce, correlation))
				require.NoError(t, err)
			}
			require.True(t, answered(c, handshake(1), authenticate(goodToken)))
			send(1)
			time.Sleep(2 * time.Second)
			send(2)
			began, want := time.Now(), lastAnswersTimeout
			if replicated {
				time.Sleep(time.Second)
				close(write.ready)
				require.EqualValues(t, 1, readAnswer(t, c))
				<-halfClosed
				send(3) // an unread request would reset a TCP connection
				want = time.Second + lingerTimeout
			}
			ended(t, c)
			require.Equal(t, want, time.Since(began))
			require.Equal(t, []int32{1}, h.startedNow())
			synctest.Wait()
			require.EqualValues(t, 1, valueOf(t, s.cfg.Metrics.closed.WithLabelValues(reasonSessionExpired)))
		})
	}
}

// revokeAll revokes the login of every connection.
func revokeAll(s *Server) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.revokeLogin()
	}
}

func TestARevokedLoginAnswersOnlyTheRequestsThatHaveBegun(t *testing.T) {
	for name, c := range map[string]struct {
		key      int16
		finishes bool
		lasts    time.Duration
	}{
		"a write":            {wire.KeyProduce, true, time.Second},
		"a write that hangs": {wire.KeyProduce, false, revokedTimeout},
		"a waiting fetch":    {wire.KeyFetch, false, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			first := newLater(&wire.Request{CorrelationID: 1})
			h := &script{serve: func(*wire.Request) (api.DeferredResponse, bool, error) { return first, false, nil }}
			s, m := startMemory(t, Config{Handler: h, SASL: plainLogins(t, 0)})
			defer closeNow(t, s)
			idle, busy := m.dial(), m.dial()
			require.True(t, answered(idle, handshake(1), authenticate(goodToken)))
			require.True(t, answered(busy, handshake(1), authenticate(goodToken)))
			_, err := busy.Write(request(c.key, 1))
			require.NoError(t, err)
			began := time.Now()
			revokeAll(s)
			ended(t, idle)
			require.Zero(t, time.Since(began), name)
			if c.finishes {
				time.Sleep(time.Second)
				close(first.ready)
				require.EqualValues(t, 1, readAnswer(t, busy), name)
			}
			ended(t, busy)
			require.Equal(t, c.lasts, time.Since(began), name)
			synctest.Wait()
			require.EqualValues(t, 2, valueOf(t, s.cfg.Metrics.closed.WithLabelValues(reasonLoginRevoked)), name)
		})
	}
}

func TestARevokedLoginStartsNoBufferedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proceed := make(chan struct{})
		h := &script{serve: func(*wire.Request) (api.DeferredResponse, bool, error) {
			<-proceed
			return nil, false, nil
		}}
		s, m := startMemory(t, Config{Handler: h, SASL: plainLogins(t, 0)})
		defer closeNow(t, s)
		c := m.dial()
		require.True(t, answered(c, handshake(1), authenticate(goodToken)))
		_, err := c.Write(append(request(wire.KeyDeleteTopics, 1), request(wire.KeyDeleteTopics, 2)...))
		require.NoError(t, err)
		revokeAll(s)
		close(proceed)
		require.EqualValues(t, 1, readAnswer(t, c))
		ended(t, c)
		require.Equal(t, []int32{1}, h.startedNow())
	})
}

func TestALoginIsBoundedInTimeAndSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startWithLogins(t, 0, 0)
		require.False(t, answered(m.dial(), binary.BigEndian.AppendUint32(nil, 512<<10+1)))
		require.False(t, answered(m.dial(), slices.Repeat([][]byte{framed(&kmsg.ApiVersionsRequest{})}, 100)...))
		began := time.Now()
		for range preLoginLargeFramesMax {
			_, _ = m.dial().Write(binary.BigEndian.AppendUint32(nil, 512<<10))
		}
		time.Sleep(time.Second)
		require.True(t, answered(m.dial(), handshake(1), authenticate(goodToken), produce))
		require.Equal(t, time.Second, time.Since(began), "small frames do not wait")
		require.True(t, answered(m.dial(), handshake(1), authenticate(strings.Repeat("x", 100<<10))))
		require.Equal(t, loginTimeout+100*time.Millisecond, time.Since(began),
			"a large frame waits until the silent connections are closed")
	})
}

func TestSilentConnectionsMakeRoom(t *testing.T) {
	for sockets, silent := range map[int]int{0: unauthenticatedConnsMax, 10: 9} {
		synctest.Test(t, func(t *testing.T) {
			m, began := startWithLogins(t, sockets, 0), time.Now()
			first := m.dial()
			require.True(t, answered(first, handshake(1), authenticate(goodToken)))
			for range silent {
				m.dial()
			}
			require.True(t, answered(m.dial(), handshake(1), authenticate(goodToken), produce))
			require.Equal(t, loginGrace, time.Since(began))
			time.Sleep(2 * loginTimeout)
			require.True(t, answered(first, produce))
		})
	}
}

func TestSlowLoginsDoNotEvictEachOther(t *testing.T) {
	const slow = loginGrace * 9 / 10
	for _, pauses := range [][]time.Duration{{slow, slow, slow}, {slow, 3 * slow, 6 * slow}} {
		synctest.Test(t, func(t *testing.T) {
			m := startWithLogins(t, 0, 0)
			const clients = unauthenticatedConnsMax + 20
			inside := make(chan bool, clients)
			for range clients {
				c := m.dial()
				go func() {
					ok := true
					for i, step := range [][]byte{framed(&kmsg.ApiVersionsRequest{}), handshake(1), authenticate(goodToken)} {
						time.Sleep(pauses[i])
						ok = ok && answered(c, step)
					}
					inside <- ok
				}()
			}
			for range clients {
				require.True(t, <-inside)
			}
		})
	}
}

func TestTheGraceFollowsThePaceOfLogins(t *testing.T) {
	var p loginPace
	now := time.Now()
	p.record(5*time.Second, now)
	require.Equal(t, loginGrace, p.grace(now), "one slow client")
	for range 10 * paceSteps {
		p.record(time.Second, now)
	}
	require.InDelta(t, gracePaces, p.grace(now).Seconds(), 0.01)
	require.Equal(t, loginGrace, p.grace(now.Add(loginTimeout)))
}

func TestHalfOfVerySlowLoginsSurviveAStorm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, began := startWithLogins(t, 0, 0), time.Now()
		var conns []net.Conn
		for range unauthenticatedConnsMax {
			conns = append(conns, m.dial())
		}
		for range 20 {
			require.True(t, answered(m.dial(), handshake(1)))
		}
		require.Equal(t, loginGrace, time.Since(began), "the other half makes room")
		for _, c := range conns[:sparedLoginsMax] {
			require.True(t, answered(c, handshake(1), authenticate(goodToken)))
		}
	})
}

func TestOnlyTheFirstApiVersionsRenewsTheGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, began := startWithLogins(t, 1, 0), time.Now()
		const pause = loginGrace * 3 / 10
		talker := m.dial()
		for range 4 {
			time.Sleep(pause)
			require.True(t, answered(talker, framed(&kmsg.ApiVersionsRequest{})))
		}
		require.True(t, answered(m.dial(), handshake(1), authenticate(goodToken)))
		require.Equal(t, pause+loginGrace, time.Since(began))
	})
}

func TestProgressDoesNotExtendTheLoginTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := startWithLogins(t, 0, 0).dial(), time.Now()
		time.Sleep(loginTimeout - time.Millisecond)
		require.True(t, answered(c, handshake(1)))
		ended(t, c)
		require.Equal(t, loginTimeout, time.Since(began))
	})
}

func TestAWaitForAProcessorCountsTowardsNoTimeout(t *testing.T) {
	for crowded, left := range map[bool]time.Duration{false: loginTimeout, true: loginGrace} {
		synctest.Test(t, func(t *testing.T) {
			s, m := serverWithLogins(t, 1, 0)
			c := m.dial()
			synctest.Wait()
			s.mu.Lock()
			accepted := slices.Collect(maps.Keys(s.conns))[0]
			s.mu.Unlock()
			resume := accepted.pauseTimeouts()
			if crowded {
				m.dial()
			}
			time.Sleep(2 * s.cfg.IdleMax)
			resume()
			resumed := time.Now()
			ended(t, c)
			require.Equal(t, left, time.Since(resumed))
		})
	}
}

// FuzzBeforeLogin covers frames, request headers, shapes, ApiVersions, SaslHandshake and
// SaslAuthenticate. The connection must end, and no request may pass without the login.
func FuzzBeforeLogin(f *testing.F) {
	for version := range int16(7) {
		versions := kmsg.ApiVersionsRequest{
			Version:               version,
			ClientSoftwareName:    "a",
			ClientSoftwareVersion: "1.0",
			ClusterID:             new("c"),
		}
		versions.UnknownTags.Set(7, []byte("tag"))
		f.Add(slices.Concat(framed(&versions), handshake(1), authenticate(goodToken), produce))
	}
	f.Add(slices.Concat(framed(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: config.SCRAM256}),
		authenticate("n,,n=a,r=b"), authenticate("c=biws,r=b,p=AA=="), produce))
	f.Add([]byte("\x16\x03\x01\x00\x00"))
	f.Add(slices.Concat(handshake(1), authenticate("\x00alice\x00wrong"), produce))
	f.Add(slices.Concat(handshake(0), bare(""), produce))
	f.Add(slices.Concat(handshake(1), framed(&kmsg.SASLAuthenticateRequest{Version: 2}), handshake(0)))
	f.Fuzz(func(t *testing.T, stream []byte) {
		synctest.Test(t, func(t *testing.T) {
			c := startWithLogins(t, 0, time.Second).dial()
			go func() { _, _ = c.Write(stream) }()
			ended(t, c)
		})
	})
}
