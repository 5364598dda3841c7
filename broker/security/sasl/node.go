package sasl

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"

	franz "github.com/twmb/franz-go/pkg/sasl"

	"strandline/internal/jaas"
	"strandline/metadata/access"
)

// Exchange is the server side of one SASL login. Call it with each client token and send back the reply, until it
// returns a principal and no error. An error is returned after the failure delay, together with the principal if the
// user exists; log both locally, but do not send them to the peer.
type Exchange = func(ctx context.Context, token []byte) (reply []byte, principal string, err error)

// AcceptNode begins the login of another node. Unlike a client, a node may use this
// node's own SCRAM user, so that a cluster can form before it has metadata.
func (s *Service) AcceptNode(listener, mechanism string) (Exchange, error) {
	m := s.listeners[listener][mechanism]
	if m == nil || m.start == nil {
		return nil, fmt.Errorf("%w on listener %s", ErrMechanismNotEnabled, listener)
	}
	next, over := m.start(true), false
	return func(ctx context.Context, token []byte) ([]byte, string, error) {
		if over {
			return nil, "", ErrUnexpectedRequest
		}
		reply, id, err := next(ctx, token)
		if err == nil && id.proven && !s.users().stillAccepts(id) {
			err = errCredentialChanged // a node tries again after a failed login
		}
		if over = err != nil || id.proven; !over {
			return reply, "", nil
		}
		s.logins.WithLabelValues(m.name, resultMetricLabel(err)).Inc()
		if err != nil {
			s.delayFailure(ctx)
			return nil, id.principal(), err
		}
		return reply, id.principal(), nil
	}, nil
}

// WatchNode calls revoke if the credential with which another node has just logged in is deleted or replaced, until
// stop is called. revoke must not block. stop is nil if the user is not stored in the metadata.
func (s *Service) WatchNode(listener, mechanism, principal string, revoke func()) (stop func(), err error) {
	user := strings.TrimPrefix(principal, "User:")
	kind, scram := access.ParseMechanism(mechanism)
	if !scram || user == s.listeners[listener][mechanism].nodeSCRAMUser() {
		return nil, nil
	}
	credential, ok := s.users().Credential(user, kind)
	if !ok {
		return nil, errUnknownUser
	}
	return s.watchUser(storedIdentity(credential), revoke), nil
}

// NodeLogin returns the SASL client mechanism with which this node logs in to the named listener on other nodes.
func (s *Service) NodeLogin(listener, mechanism string) (franz.Mechanism, error) {
	m := s.listeners[listener][mechanism]
	if m == nil {
		return nil, fmt.Errorf("%w: %s on listener %s", ErrMechanismNotEnabled, mechanism, listener)
	}
	options := maps.Clone(m.module.Options)
	for option, value := range map[string]string{
		"clientId":     m.OAuth.ClientID,
		"clientSecret": m.OAuth.ClientSecret,
		"scope":        m.OAuth.Scope,
	} {
		options[option] = cmp.Or(value, options[option])
	}
	login, err := Client(mechanism, jaas.Module{Options: options}, m.OAuth.TokenURL)
	if err != nil {
		return nil, fmt.Errorf("this node's own login (%s): %w", m.JAASKey, err)
	}
	return login, nil
}
