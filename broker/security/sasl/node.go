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

// Exchange is the server's side of one login. Call it with each token and send the
// reply. The login is done once it returns a principal and no error. An error comes after
// the failure delay, with the principal if that user exists. Both are for this node's log,
// not for the caller.
type Exchange = func(ctx context.Context, token []byte) (reply []byte, principal string, err error)

// AcceptNode begins the login of another node. Unlike a client, a node may use this
// node's own SCRAM user, so that a cluster can form before it has metadata.
func (s *Service) AcceptNode(listener, mechanism string) (Exchange, error) {
	m := s.listeners[listener][mechanism]
	if m == nil || m.start == nil {
		return nil, fmt.Errorf("%w on listener %s", ErrMechanism, listener)
	}
	next, over := m.start(true), false
	return func(ctx context.Context, token []byte) ([]byte, string, error) {
		if over {
			return nil, "", ErrUnexpectedRequest
		}
		reply, id, err := next(ctx, token)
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

// WatchNode calls revoke if the user of a node's completed login is deleted, until stop.
// revoke must not block. stop is nil for a login whose user is not stored in the metadata.
func (s *Service) WatchNode(listener, mechanism, principal string, revoke func()) (stop func(), err error) {
	user := strings.TrimPrefix(principal, "User:")
	kind, scram := access.ParseMechanism(mechanism)
	if !scram || user == s.listeners[listener][mechanism].nodeSCRAMUser() {
		return nil, nil
	}
	return s.watchUser(identity{user: user, stored: kind}, revoke)
}

// NodeLogin returns this node's own login at a listener of other nodes.
func (s *Service) NodeLogin(listener, mechanism string) (franz.Mechanism, error) {
	m := s.listeners[listener][mechanism]
	if m == nil {
		return nil, fmt.Errorf("%w: %s on listener %s", ErrMechanism, mechanism, listener)
	}
	options := maps.Clone(m.module.Options)
	for option, value := range map[string]string{"clientId": m.OAuth.ClientID, "clientSecret": m.OAuth.ClientSecret, "scope": m.OAuth.Scope} {
		options[option] = cmp.Or(value, options[option])
	}
	login, err := Client(mechanism, jaas.Module{Options: options}, m.OAuth.TokenURL)
	if err != nil {
		return nil, fmt.Errorf("this node's own login (%s): %w", m.JAASKey, err)
	}
	return login, nil
}
