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
	sessionLifetime    = 12 * time.Hour
	sessionIdleTimeout = time.Hour
	sessionsMax        = 1024
	userSessionsMax    = 16
)

// session is a login with a password, a bearer token or single sign-on.
type session struct {
	sasl.Login
	expires time.Time
	life    context.Context // ends when the session is dropped, and its requests with it
	end     context.CancelFunc

	// Guarded by sessions.mu.
	used     time.Time
	requests int // number of this session's requests in progress
}

// tokenHash is the hash of a session token. Sessions are looked up by hash, so that timing reveals nothing about
// tokens.
type tokenHash [sha256.Size]byte

func hashToken(token string) tokenHash { return sha256.Sum256([]byte(token)) }

// sessions holds the logins of one node. The zero value is ready for use.
type sessions struct {
	mu  sync.Mutex
	all map[tokenHash]*session
}

// add starts a session and returns its token.
func (se *sessions) add(login sasl.Login, now time.Time) string {
	token := rand.Text()
	se.put(token, login, now)
	return token
}

// put starts a session for token. If the per-user or total session limit is reached, it first evicts the least recently
// used session that counts towards that limit.
func (se *sessions) put(token string, login sasl.Login, now time.Time) {
	se.dropExpired(now)
	se.mu.Lock()
	defer se.mu.Unlock()
	se.makeRoomLocked(userSessionsMax, func(s *session) bool { return s.Principal == login.Principal })
	se.makeRoomLocked(sessionsMax, func(*session) bool { return true })
	if se.all == nil {
		se.all = map[tokenHash]*session{}
	}
	s := &session{Login: login, expires: now.Add(sessionLifetime), used: now}
	s.life, s.end = context.WithCancel(context.Background())
	se.dropLocked(hashToken(token))
	se.all[hashToken(token)] = s
}

func (se *sessions) makeRoomLocked(limit int, countsTowardLimit func(*session) bool) {
	var oldest tokenHash
	n := 0
	for key, s := range se.all {
		if !countsTowardLimit(s) {
			continue
		}
		if n++; n == 1 || s.used.Before(se.all[oldest].used) {
			oldest = key
		}
	}
	if n >= limit {
		se.dropLocked(oldest)
	}
}

// acquire returns the session of a token, or nil. The caller must release the session.
func (se *sessions) acquire(token string, now time.Time) *session {
	se.mu.Lock()
	defer se.mu.Unlock()
	key := hashToken(token)
	s := se.all[key]
	if s == nil || s.expired(now) {
		se.dropLocked(key)
		return nil
	}
	s.used = now
	s.requests++
	return s
}

func (se *sessions) release(s *session, now time.Time) {
	se.mu.Lock()
	defer se.mu.Unlock()
	s.used = now
	s.requests--
}

func (se *sessions) drop(token string) {
	se.mu.Lock()
	defer se.mu.Unlock()
	se.dropLocked(hashToken(token))
}

func (se *sessions) dropLocked(key tokenHash) {
	if s := se.all[key]; s != nil {
		s.end()
		delete(se.all, key)
	}
}

// dropExpired drops the sessions that have timed out or whose login is no longer valid.
func (se *sessions) dropExpired(now time.Time) {
	se.mu.Lock()
	defer se.mu.Unlock()
	for key, s := range se.all {
		if s.expired(now) {
			se.dropLocked(key)
		}
	}
}

func (s *session) expired(now time.Time) bool {
	return !now.Before(s.expires) || (s.requests == 0 && now.Sub(s.used) >= sessionIdleTimeout) || !s.Current()
}
