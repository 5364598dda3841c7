package httpauth

import (
	"net/netip"
	"net/url"
	"slices"

	"strandline/broker/security/relay"
	"strandline/broker/security/sasl"
	"strandline/internal/keystore"
	"strandline/metadata/config"
	"strandline/server/admin"
)

// authPolicy says whether the console is on and which logins it accepts, by the node's config.
type authPolicy struct {
	off     string // why the console is off; empty if it is on
	secured bool   // people must log in
	// listeners names all client listeners, with the inter-broker listener last. The other fields are the subsets that
	// accept a password, a bearer token (used only by the schema registry), or a client certificate without SASL.
	listeners, passwords, tokens, certificates []string
	hosts                                      admin.Hosts
	// signOns names the listeners that a user of single sign-on may act on. It is empty if that is off.
	signOns   []string
	signOnOff string
}

const notOnLoopbackReason = "this address of admin.listeners is not on loopback; set console.enable=true to serve the console here"

func consolePolicy(b *config.Broker) authPolicy {
	p := listenerPolicy(b, config.AdminListener)
	if b.Console.OIDC.Wanted() {
		p.signOns, p.signOnOff = signOnListeners(b, p.listeners)
	}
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
	seesCertificates := asksForCertificates(b, tlsConfigName)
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

// signOnListeners returns those of the client listeners that single sign-on stands in for, or why it is off.
func signOnListeners(b *config.Broker, listeners []string) (usable []string, off string) {
	secured := slices.DeleteFunc(slices.Clone(listeners), func(name string) bool {
		return !b.UsesTLS(name) && !b.UsesSASL(name)
	})
	for _, name := range secured {
		// The nodes' own listener must be no way around the certificates that the others require.
		forNodes := name == b.InterBrokerListener && len(secured) > 1
		if !forNodes && (asksForCertificates(b, config.AdminListener) || !needsCertificate(b, name)) {
			usable = append(usable, name)
		}
	}
	switch {
	case b.Console.OIDC.Issuer == "" || b.Console.OIDC.ClientID == "":
		return nil, "it needs both console.oidc.issuer.url and console.oidc.client.id"
	case len(secured) == 0:
		return nil, "no client listener is secured; give one TLS or SASL"
	case !b.Authorizer:
		return nil, "without an authorizer, every user of the provider could do everything; set authorizer.class.name"
	case b.AllowIfNoACL:
		return nil, "allow.everyone.if.no.acl.found would open resources to its users; set it to false"
	case b.AuthorizerReportOnly:
		return nil, "authorizer.report.only would let its users do everything; set it to false"
	case len(usable) == 0:
		return nil, "clients need certificates; give admin.listeners an https address, and set listener.name.admin.ssl.client.auth=requested"
	}
	return usable, ""
}

func asksForCertificates(b *config.Broker, tlsConfigName string) bool {
	own, https := b.TLS[tlsConfigName]
	return https && own.ClientAuth != keystore.ClientAuthNone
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
	case p.secured && len(p.passwords)+len(p.certificates)+len(p.signOns) == 0:
		return "the cluster is secured, but has no login that a browser can use; give a client listener PLAIN or SCRAM, " +
			"set up single sign-on, or use client certificates with an https address in admin.listeners and listener.name.admin.ssl.client.auth=requested"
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
	return config.IsLoopback(parseURL(address).Hostname())
}
