package httpauth

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"sync"
	"time"

	"strandline/broker/security/sasl"
)

const (
	sessionMax      = 12 * time.Hour
	idleMax         = time.Hour
	sessionsMax     = 1024
	userSessionsMax = 16
)

// session is a login with a password or a bearer token.
type session struct {
	sasl.Login
	expires time.Time
	life    context.Context // ends when the session is dropped, and its requests with it
	end     context.CancelFunc

	// Guarded by sessions.mu.
	used     time.Time
	requests int // number of this session's requests in progress
}

// digest is the hash of a session's token. A lookup by it tells nothing through its timing.
type digest [sha256.Size]byte

func digestOf(token string) digest { return sha256.Sum256([]byte(token)) }

// sessions holds the logins of one node. The zero value is ready for use.
type sessions struct {
	mu  sync.Mutex
	all map[digest]*session
}

// add starts a session and returns its token.
func (t *sessions) add(login sasl.Login, now time.Time) string {
	token := rand.Text()
	t.put(token, login, now)
	return token
}

// put starts the session of a token. At a limit, it ends the least recently used session of
// that user, or else of all users.
func (t *sessions) put(token string, login sasl.Login, now time.Time) {
	t.sweep(now)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.makeRoomLocked(userSessionsMax, func(s *session) bool { return s.Principal == login.Principal })
	t.makeRoomLocked(sessionsMax, func(*session) bool { return true })
	if t.all == nil {
		t.all = map[digest]*session{}
	}
	s := &session{Login: login, expires: now.Add(sessionMax), used: now}
	s.life, s.end = context.WithCancel(context.Background())
	t.dropLocked(digestOf(token))
	t.all[digestOf(token)] = s
}

func (t *sessions) makeRoomLocked(limit int, counts func(*session) bool) {
	var oldest digest
	n := 0
	for key, s := range t.all {
		if !counts(s) {
			continue
		}
		if n++; n == 1 || s.used.Before(t.all[oldest].used) {
			oldest = key
		}
	}
	if n >= limit {
		t.dropLocked(oldest)
	}
}

// acquire returns the session of a token, or nil. The caller must release the session.
func (t *sessions) enter(token string, now time.Time) *session {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := digestOf(token)
	s := t.all[key]
	if s == nil || s.over(now) {
		t.dropLocked(key)
		return nil
	}
	s.used = now
	s.requests++
	return s
}

func (t *sessions) leave(s *session, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.used = now
	s.requests--
}

func (t *sessions) drop(token string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dropLocked(digestOf(token))
}

func (t *sessions) dropLocked(key digest) {
	if s := t.all[key]; s != nil {
		s.end()
		delete(t.all, key)
	}
}

// dropExpired drops the sessions that have timed out or whose login is no longer valid.
func (t *sessions) sweep(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, s := range t.all {
		if s.over(now) {
			t.dropLocked(key)
		}
	}
}

func (s *session) over(now time.Time) bool {
	return !now.Before(s.expires) || s.requests == 0 && now.Sub(s.used) >= idleMax || !s.Current()
}
