package httpauth

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/security/sasl"
)

func loginOf(user string) sasl.Login {
	return sasl.Login{Principal: "User:" + user, Current: func() bool { return true }}
}

// opens makes one request with a token.
func (se *sessions) opens(token string, now time.Time) bool {
	s := se.acquire(token, now)
	if s != nil {
		se.release(s, now)
	}
	return s != nil
}

func TestSessionsExpire(t *testing.T) {
	var all sessions
	began := time.Now()
	idle, busy, streaming := all.add(loginOf("a"), began), all.add(loginOf("a"), began), all.add(loginOf("a"), began)
	require.NotNil(t, all.acquire(streaming, began))
	require.False(t, all.opens(idle, began.Add(sessionIdleTimeout)))
	require.True(t, all.opens(streaming, began.Add(2*sessionIdleTimeout)), "a request in progress is use")
	for after := time.Duration(0); after < sessionLifetime; after += sessionIdleTimeout - time.Second {
		require.True(t, all.opens(busy, began.Add(after)))
	}
	require.False(t, all.opens(busy, began.Add(sessionLifetime)))
	require.False(t, all.opens("", began))
}

func TestAChangedPasswordEndsTheRequestsOfItsSessions(t *testing.T) {
	var all sessions
	now, current := time.Now(), true
	changed := all.acquire(all.add(sasl.Login{Current: func() bool { return current }}, now), now)
	other := all.acquire(all.add(loginOf("b"), now), now)
	current = false
	all.dropExpired(now)
	require.Error(t, changed.life.Err())
	require.NoError(t, other.life.Err())
}

func TestSessionsAreBounded(t *testing.T) {
	var all sessions
	now := time.Now()
	add := func(user string) string {
		now = now.Add(time.Millisecond)
		return all.add(loginOf(user), now)
	}
	other, first := add("other"), add("many")
	for range sessionsMax {
		add("many")
	}
	require.Len(t, all.all, userSessionsMax+1)
	require.False(t, all.opens(first, now))
	require.True(t, all.opens(other, now), "one user cannot push out another")
	for i := range sessionsMax {
		add(fmt.Sprint(i))
	}
	require.Len(t, all.all, sessionsMax)
}
