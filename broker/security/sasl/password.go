package sasl

import (
	"context"
	"errors"
	"slices"

	"strandline/broker/security/audit"
	"strandline/broker/security/membership"
	"strandline/internal/jaas"
	"strandline/metadata/config"
)

// Login is the result of a successful password or token check outside a Kafka connection.
type Login struct {
	Principal string
	Groups    *membership.Groups
	Listener  string // the listener that accepts the credentials
	// Current reports whether the user still has that password, or the token is still valid.
	Current func() bool
}

// CheckPassword logs a user in without a connection. It tries the PLAIN and SCRAM mechanisms
// of each listener in turn, and keeps no password. The attempt is counted and audited once.
// A failure is delayed, and is always ErrAuthenticationFailed.
func (s *Service) CheckPassword(
	ctx context.Context, caller audit.Caller, listeners []string, user, password string,
) (Login, error) {
	login, mechanism, err := s.findLogin(ctx, listeners, user, password)
	s.finishAttempt(ctx, caller, login, mechanism, err)
	if err != nil {
		return Login{}, ErrAuthenticationFailed
	}
	return login, nil
}

// finishAttempt counts and audits an attempt, and delays a failure.
func (s *Service) finishAttempt(ctx context.Context, caller audit.Caller, login Login, mechanism string, err error) {
	caller.Principal = login.Principal
	if mechanism != "" {
		s.logins.WithLabelValues(mechanism, resultMetricLabel(err)).Inc()
	}
	s.cfg.Audit.Login(caller, mechanism, err)
	if err != nil {
		s.delayFailure(ctx)
	}
}

// findLogin tries a password on each listener. It returns the first success, or else the most informative failure.
func (s *Service) findLogin(
	ctx context.Context, listeners []string, user, password string,
) (login Login, mechanism string, cause error) {
	cause = ErrMechanismNotEnabled
	for _, listener := range listeners {
		for _, name := range s.cfg.Broker.SASL.Listeners[listener].Enabled {
			if name == config.OAuthBearer {
				continue
			}
			id, err := runLocalExchange(ctx, s.listeners[listener][name], user, password)
			if err == nil {
				return Login{
					Principal: id.principal(),
					Listener:  listener,
					Current:   func() bool { return s.users().stillAccepts(id) },
				}, name, nil
			}
			if mechanism == "" || errors.Is(err, errWrongPassword) {
				login.Principal = id.principal()
				mechanism = name
				cause = err
			}
		}
	}
	return login, mechanism, cause
}

// runLocalExchange runs the client's and the server's side of a SASL exchange in memory.
func runLocalExchange(ctx context.Context, m *mechanism, user, password string) (id identity, err error) {
	client, err := Client(m.name, jaas.Module{Options: map[string]string{"username": user, "password": password}}, "")
	if err != nil {
		return id, errMalformed
	}
	next := m.start(false)
	session, token, err := client.Authenticate(ctx, "")
	for err == nil {
		if token, id, err = next(ctx, token); err != nil || id.proven {
			break
		}
		_, token, err = session.Challenge(token)
	}
	return id, err
}

// TakesPasswords reports whether a listener offers PLAIN or SCRAM.
func TakesPasswords(b *config.Broker, listener string) bool {
	return slices.ContainsFunc(b.SASL.Listeners[listener].Enabled, func(name string) bool {
		return name != config.OAuthBearer
	})
}
