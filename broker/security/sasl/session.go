package sasl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strandline/broker/security/audit"
	"strandline/broker/security/membership"
	"strandline/metadata/config"
)

// Errors of a Session. Each ends the connection, and its text may be sent to the client.
var (
	ErrMechanismNotEnabled = errors.New("the SASL mechanism is not enabled")
	ErrUnexpectedRequest   = errors.New("unexpected request during SASL authentication")
	// Kafka's words, which operators search for.
	ErrAuthenticationFailed = errors.New("Authentication failed")
)

// State is what a Session expects next.
type State int8

// The states of a Session.
const (
	AwaitsHandshake State = iota
	AwaitsToken
	LoggedIn
	Expired // only a handshake may follow
	failed
)

// Session is the login of one client connection. One goroutine uses it.
type Session struct {
	service *Service
	caller  audit.Caller
	revoke  func()
	unwatch func() // nil unless the user is in the metadata

	state     State
	mechanism *mechanism // chosen by the first handshake
	next      exchangeStep
	principal string
	groups    *membership.Groups
	expires   time.Time // zero: never
}

// OpenSession returns the session of a new connection, or nil if the listener asks for no
// login. revoke is called if the SCRAM credential of the login is deleted or replaced; it must not block.
func (s *Service) OpenSession(listener, remote string, revoke func()) *Session {
	if s == nil || s.listeners[listener] == nil {
		return nil
	}
	return &Session{service: s, caller: audit.Caller{Listener: listener, Remote: remote}, revoke: revoke}
}

// Close must be called when the connection ends.
func (s *Session) Close() {
	if s.unwatch != nil {
		s.unwatch()
	}
}

// Settings returns the settings of the session's listener.
func (s *Session) Settings() config.SASLListener {
	return s.service.cfg.Broker.SASL.Listeners[s.caller.Listener]
}

// Principal is empty before the first login, and never changes after it.
func (s *Session) Principal() string { return s.principal }

// Groups returns the groups of the latest successful authentication.
func (s *Session) Groups() *membership.Groups { return s.groups }

// State returns the state at a time.
func (s *Session) State(now time.Time) State {
	if s.state == LoggedIn && s.Expires() && !now.Before(s.expires) {
		return Expired
	}
	return s.state
}

// Expires reports whether the session has an expiry time. Only then may the client authenticate again.
func (s *Session) Expires() bool { return !s.expires.IsZero() }

// Handshake begins a login or a re-authentication.
func (s *Session) Handshake(ctx context.Context, name string) error {
	m := s.service.listeners[s.caller.Listener][name]
	switch {
	case s.state != AwaitsHandshake && s.state != LoggedIn:
		return s.Fail(ctx, ErrUnexpectedRequest)
	case m == nil || m.start == nil:
		return s.Fail(ctx, ErrMechanismNotEnabled)
	case s.mechanism == nil:
		s.mechanism = m
	}
	s.state, s.next = AwaitsToken, m.start(false)
	if m != s.mechanism { // as in Kafka, a changed mechanism fails at the first token, not at the handshake
		s.next = func(context.Context, []byte) ([]byte, identity, error) {
			return nil, identity{}, publicError("a re-authentication must keep the mechanism")
		}
	}
	return nil
}

// HandleToken processes the client's next SASL token. Once the login completes, lifetime is the time until the session
// expires, or 0 if it never does.
func (s *Session) HandleToken(ctx context.Context, token []byte) (reply []byte, lifetime time.Duration, err error) {
	if s.state != AwaitsToken {
		return nil, 0, s.Fail(ctx, ErrUnexpectedRequest)
	}
	reply, id, err := s.next(ctx, token)
	switch {
	case err != nil:
	case !id.proven:
		return reply, 0, nil
	case s.principal != "" && s.principal != id.principal():
		err = publicError("a re-authentication must keep the principal")
	case id.stored != 0 && s.unwatch == nil:
		s.unwatch = s.service.watchUser(id, s.revoke)
	}
	s.caller.Principal, s.next = id.principal(), nil
	s.service.logins.WithLabelValues(s.mechanism.name, resultMetricLabel(err)).Inc()
	if err != nil {
		return nil, 0, s.errorForClient(s.Fail(ctx, err))
	}
	s.service.cfg.Audit.Login(s.caller, s.mechanism.name, nil)
	now := time.Now()
	s.state = LoggedIn
	s.principal = id.principal()
	s.groups = id.groups
	s.expires = id.expires
	if most := s.mechanism.SessionMax; most > 0 && (!s.Expires() || s.expires.Sub(now) > most) {
		s.expires = now.Add(most)
	}
	if s.Expires() {
		lifetime = max(s.expires.Sub(now), time.Millisecond)
	}
	return reply, lifetime, nil
}

// Fail ends the session for a cause, audits it, waits for the failure delay and returns the cause.
func (s *Session) Fail(ctx context.Context, cause error) error {
	name := "SASL"
	if s.mechanism != nil {
		name = s.mechanism.name
	}
	s.state = failed
	s.service.cfg.Audit.Login(s.caller, name, cause)
	s.service.delayFailure(ctx)
	return cause
}

// errorForClient returns the error to send to the client, which hides whether the user exists.
func (s *Session) errorForClient(cause error) error {
	if _, open := errors.AsType[publicError](cause); open || errors.Is(cause, membership.ErrClaim) {
		return fmt.Errorf("%w: %w", ErrAuthenticationFailed, cause)
	}
	if s.mechanism.name == config.Plain {
		return fmt.Errorf("%w: Invalid username or password", ErrAuthenticationFailed)
	}
	return fmt.Errorf("%w during authentication due to invalid credentials with SASL mechanism %s",
		ErrAuthenticationFailed, s.mechanism.name)
}

// publicError is an authentication error that is safe to send to the client, because it reveals nothing about users.
type publicError string

func (e publicError) Error() string { return string(e) }
