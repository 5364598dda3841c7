package config

import (
	"slices"

	"strandline/internal/keystore"
)

// Security protocols of a listener.
const (
	Plaintext     = "PLAINTEXT"
	SSL           = "SSL"
	SASLPlaintext = "SASL_PLAINTEXT"
	SASLSSL       = "SASL_SSL"
)

// UsesTLS reports whether a listener's protocol is SSL or SASL_SSL.
func (b *Broker) UsesTLS(listener string) bool {
	return b.SecurityProtocols[listener] == SSL || b.SecurityProtocols[listener] == SASLSSL
}

// UsesSASL reports whether a listener's protocol is SASL_PLAINTEXT or SASL_SSL.
func (b *Broker) UsesSASL(listener string) bool {
	return b.SecurityProtocols[listener] == SASLPlaintext || b.SecurityProtocols[listener] == SASLSSL
}

// AdmitsAnyClient reports whether a client of a listener can do without a login and without a certificate.
func (b *Broker) AdmitsAnyClient(listener string) bool {
	return !b.UsesSASL(listener) && b.TLS[listener].ClientAuth != keystore.ClientAuthRequired
}

// IsControllerListener reports whether controller.listener.names has a listener.
func (b *Broker) IsControllerListener(name string) bool {
	return slices.Contains(b.ControllerListeners, name)
}

// Secured reports whether any listener has TLS or SASL.
func (b *Broker) Secured() bool {
	return slices.ContainsFunc(b.listenerNames(), func(name string) bool { return b.UsesTLS(name) || b.UsesSASL(name) })
}

// HasLogins reports whether a listener for clients asks for a login or a certificate. A node without the broker role
// has no such listener, so its controller listener counts.
func (b *Broker) HasLogins() bool {
	return slices.ContainsFunc(b.Listeners, func(l Endpoint) bool {
		forNodes := slices.Contains(b.ControllerListeners, l.Name)
		return b.Authenticates(l.Name) && (!forNodes || !b.HasRole(RoleBroker))
	})
}

// listenerNames lists the listeners that this node binds, and the controller listeners.
func (b *Broker) listenerNames() []string {
	names := slices.Clone(b.ControllerListeners)
	for _, l := range b.Listeners {
		if !slices.Contains(names, l.Name) {
			names = append(names, l.Name)
		}
	}
	return names
}
