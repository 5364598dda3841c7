package httpauth

import (
	"net/netip"
	"net/url"
	"slices"

	"strandline/broker/admin"
	"strandline/broker/security/relay"
	"strandline/broker/security/sasl"
	"strandline/internal/keystore"
	"strandline/metadata/config"
)

// authPolicy says whether the console is on and which logins it accepts, by the node's config.
type authPolicy struct {
	off     string // why the console is off; empty if it is on
	secured bool   // people must log in
	// listeners names all client listeners, with the inter-broker listener last. The other fields are the subsets that
	// accept a password, a bearer token (used only by the schema registry), or a client certificate without SASL.
	listeners, passwords, tokens, certificates []string
	hosts                                      admin.Hosts
}

const notOnLoopbackReason = "this address of admin.listeners is not on loopback; set console.enable=true to serve the console here"

func consolePolicy(b *config.Broker) authPolicy {
	p := listenerPolicy(b, config.AdminListener)
	p.off = p.disabledReason(b)
	return p
}

// listenerPolicy returns the authentication methods that an HTTP listener accepts. tlsConfigName is its key in
// Broker.TLS.
func listenerPolicy(b *config.Broker, tlsConfigName string) authPolicy {
	p := authPolicy{secured: b.Secured(), hosts: admin.AllowedHosts(b)}
	for _, l := range b.AdvertisedListeners {
		p.listeners = append(p.listeners, l.Name)
	}
	if i := slices.Index(p.listeners, b.InterBrokerListener); i >= 0 {
		p.listeners = append(slices.Delete(p.listeners, i, i+1), b.InterBrokerListener)
	}
	own, https := b.TLS[tlsConfigName]
	seesCertificates := https && own.ClientAuth != keystore.ClientAuthNone
	for _, name := range p.listeners {
		usable := seesCertificates || !needsCertificate(b, name)
		if usable && slices.Contains(b.SASL.Listeners[name].Enabled, config.OAuthBearer) {
			p.tokens = append(p.tokens, name)
		}
		switch {
		case usable && sasl.TakesPasswords(b, name):
			p.passwords = append(p.passwords, name)
		case !b.UsesSASL(name) && b.Authenticates(name) && seesCertificates:
			p.certificates = append(p.certificates, name)
		}
	}
	return p
}

func needsCertificate(b *config.Broker, listener string) bool {
	return b.TLS[listener].ClientAuth == keystore.ClientAuthRequired
}

func (p authPolicy) disabledReason(b *config.Broker) string {
	switch distrust := relay.CheckNodesTrusted(b); {
	case b.Console.Enable == config.ConsoleOff:
		return "console.enable is false"
	case len(b.AdminListeners) == 0:
		return "admin.listeners is empty"
	case !b.HasRole(config.RoleBroker):
		return "this node is only a controller and serves no clients; open the console of a broker"
	case b.Console.Enable == config.ConsoleAuto && !slices.ContainsFunc(b.AdminListeners, onLoopback):
		return "admin.listeners is not on loopback; set console.enable=true to serve the console there"
	case p.secured && len(p.passwords)+len(p.certificates) == 0:
		return "the cluster is secured, but has no login that a browser can use; give a client listener PLAIN or SCRAM, " +
			"or use client certificates with an https address in admin.listeners and listener.name.admin.ssl.client.auth=requested"
	case distrust != nil:
		return "the brokers cannot check who uses it: " + distrust.Error()
	case p.consoleURL(b) == "":
		return "a password would cross the network in the clear; give admin.listeners an https or a loopback address"
	}
	return ""
}

// consoleURL returns the first of admin.listeners at which a browser can use the console.
func (p authPolicy) consoleURL(b *config.Broker) string {
	for _, address := range b.AdminListeners {
		u := parseURL(address)
		ip, _ := netip.ParseAddr(u.Hostname())
		everywhere := u.Hostname() == "" || ip.IsUnspecified()
		if everywhere {
			u.Host = "localhost:" + u.Port()
		}
		if onLoopback(address) ||
			(b.Console.Enable == config.ConsoleOn && (!p.secured || everywhere || u.Scheme == "https")) {
			return u.String()
		}
	}
	return ""
}

func parseURL(address string) *url.URL {
	u, _ := url.Parse(address) // metadata/config has checked it
	return u
}

func onLoopback(address string) bool {
	host := parseURL(address).Hostname()
	ip, _ := netip.ParseAddr(host)
	return host == "localhost" || ip.IsLoopback()
}
