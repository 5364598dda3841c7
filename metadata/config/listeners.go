package config

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"strandline/internal/keystore"
)

var listenerNameRegexp = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// parseEndpoint reads NAME://host:port.
func parseEndpoint(s string) (Endpoint, error) {
	name, at, ok := strings.Cut(s, "://")
	if !ok || !listenerNameRegexp.MatchString(name) {
		return Endpoint{}, fmt.Errorf("%q is not of the form NAME://host:port", s)
	}
	host, port, err := splitHostPort(at)
	if err != nil {
		return Endpoint{}, fmt.Errorf("%q is not of the form NAME://host:port: %w", s, err)
	}
	return Endpoint{Name: strings.ToUpper(name), Host: host, Port: port}, nil
}

func splitHostPort(s string) (host string, port int32, err error) {
	host, p, err := net.SplitHostPort(s)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(p, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("port %q is not a number from 0 to 65535", p)
	}
	return host, int32(n), nil
}

func parseEndpoints(key string, list []string) ([]Endpoint, error) {
	var out []Endpoint
	for _, s := range list {
		e, err := parseEndpoint(s)
		if err != nil {
			return nil, keyErr(key, "%s: %v", key, err)
		}
		for _, other := range out {
			if other.Name == e.Name {
				return nil, keyErr(key, "%s: each listener must have a name of its own, %s is used twice", key, e.Name)
			}
		}
		out = append(out, e)
	}
	return out, nil
}

// IsLoopback reports whether only its own machine reaches a host. A name other than localhost may resolve to anything.
func IsLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// isWildcardHost reports whether a host stands for every address of the machine.
func isWildcardHost(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || (ip != nil && ip.IsUnspecified())
}

// ParseListenerSecurity reads who may connect to a node's Kafka listeners, for a caller that lacks the node's secrets.
// The result has only Roles, Listeners, ControllerListeners, SecurityProtocols and the ClientAuth in TLS. With an
// error it has the part that was read, in which a listener without a protocol admits anybody.
func ParseListenerSecurity(static map[string]string) (*Broker, error) {
	v := values(static)
	b := &Broker{Roles: v.list("process.roles"), TLS: map[string]keystore.Settings{}}
	err := parseKafkaListeners(b, v)
	for _, name := range b.listenerNames() {
		if b.UsesTLS(name) {
			b.TLS[name] = keystore.Settings{ClientAuth: clientAuthOf(b, v, name)}
		}
	}
	return b, err
}

func parseKafkaListeners(b *Broker, v values) error {
	ls, err := parseEndpoints("listeners", v.list("listeners"))
	if err != nil {
		return err
	}
	b.Listeners = ls
	for i, l := range ls {
		for _, other := range ls[:i] {
			if l.Port != 0 && l.Port == other.Port &&
				(l.Host == other.Host || isWildcardHost(l.Host) || isWildcardHost(other.Host)) {
				return keyErr("listeners", "listeners: %s and %s both want port %d", other.Name, l.Name, l.Port)
			}
		}
	}
	return parseSecurityProtocols(b, v)
}

func parseListeners(b *Broker, v values) error {
	err := parseKafkaListeners(b, v)
	if err != nil {
		return err
	}
	if err := parseAdvertisedListeners(b, v); err != nil {
		return err
	}
	if err := parseInterBrokerListener(b, v); err != nil {
		return err
	}
	if b.AdminListeners, err = httpAddresses(v, "admin.listeners"); err != nil {
		return err
	}
	if err := parseConsole(b, v); err != nil {
		return err
	}
	return parseTLSListeners(b, v)
}

func parseSecurityProtocols(b *Broker, v values) error {
	for _, name := range v.list("controller.listener.names") {
		b.ControllerListeners = append(b.ControllerListeners, strings.ToUpper(name))
	}
	b.SecurityProtocols = map[string]string{}
	for _, pair := range v.list("listener.security.protocol.map") {
		name, protocol, ok := strings.Cut(pair, ":")
		name, protocol = strings.ToUpper(strings.TrimSpace(name)), strings.ToUpper(strings.TrimSpace(protocol))
		if !ok || !slices.Contains([]string{Plaintext, SSL, SASLPlaintext, SASLSSL}, protocol) {
			return keyErr("listener.security.protocol.map",
				"listener.security.protocol.map: %q is not of the form NAME:PROTOCOL", pair)
		}
		b.SecurityProtocols[name] = protocol
	}
	for _, name := range b.listenerNames() {
		switch _, ok := b.SecurityProtocols[name]; {
		case ok:
		case name == "CONTROLLER" || slices.Contains(b.ControllerListeners, name):
			b.SecurityProtocols[name] = Plaintext
		default:
			return keyErr("listener.security.protocol.map",
				"no security protocol is defined for listener %s: add %s:PLAINTEXT to listener.security.protocol.map",
				name, name)
		}
	}
	return nil
}

func parseAdvertisedListeners(b *Broker, v values) error {
	isController := func(e Endpoint) bool { return slices.Contains(b.ControllerListeners, e.Name) }
	clients := slices.DeleteFunc(slices.Clone(b.Listeners), isController)
	if len(clients) == 0 && slices.Contains(b.Roles, "broker") {
		return keyErr("listeners", "listeners holds only controller listeners: a broker needs one for clients")
	}
	set, err := parseEndpoints("advertised.listeners", v.list("advertised.listeners"))
	if err != nil {
		return err
	}
	b.AdvertisedController, _ = findEndpoint(set, b.ControllerListeners...)
	if err := parseBootstrapServers(b, v, set); err != nil {
		return err
	}
	if !b.HasRole(RoleBroker) {
		return nil
	}
	set = slices.DeleteFunc(set, isController) // Kafka advertises controller listeners only to other controllers
	for i := range set {
		e := &set[i]
		if e.Host == "" {
			e.Host, _ = os.Hostname() // on failure the empty host is rejected below
		}
		switch {
		case isWildcardHost(e.Host):
			return keyErr("advertised.listeners",
				"advertised.listeners cannot use %q, which is no address to connect to; name a host", e.Host)
		case !slices.ContainsFunc(b.Listeners, func(l Endpoint) bool { return l.Name == e.Name }):
			return keyErr("advertised.listeners", "advertised.listeners: there is no listener %s in listeners", e.Name)
		}
	}
	for _, l := range clients {
		if slices.ContainsFunc(set, func(e Endpoint) bool { return e.Name == l.Name }) {
			continue
		}
		if own, ok := b.Voter(b.NodeID); ok && l.Host == "" {
			l.Host = own.Host
		}
		if isWildcardHost(l.Host) && (l.Host != "" || len(b.Peers()) == 0) {
			return keyErr(
				"advertised.listeners",
				"listener %s binds every address, so clients must be told which to use: add the line advertised.listeners=%s://HOST:%d",
				l.Name,
				l.Name,
				l.Port,
			)
		}
		set = append(set, l)
	}
	b.AdvertisedListeners = set
	return nil
}

func parseInterBrokerListener(b *Broker, v values) error {
	b.InterBrokerListener = strings.ToUpper(v.text("inter.broker.listener.name"))
	if protocol := v.text("security.inter.broker.protocol"); protocol != Plaintext && b.HasRole(RoleBroker) {
		b.InterBrokerListener = cmp.Or(b.InterBrokerListener, protocol)
		if _, ok := findEndpoint(b.AdvertisedListeners, b.InterBrokerListener); !ok ||
			b.SecurityProtocols[b.InterBrokerListener] != protocol {
			return keyErr("security.inter.broker.protocol",
				"security.inter.broker.protocol=%s, but listeners has no listener %s with that protocol: "+
					"add one, or set only inter.broker.listener.name", protocol, b.InterBrokerListener)
		}
	}
	if b.InterBrokerListener == "" {
		for i, e := range b.AdvertisedListeners {
			if i == 0 || e.Name == "PLAINTEXT" {
				b.InterBrokerListener = e.Name
			}
		}
		return nil
	}
	if b.HasRole(RoleBroker) &&
		!slices.ContainsFunc(b.AdvertisedListeners, func(e Endpoint) bool { return e.Name == b.InterBrokerListener }) {
		return keyErr(
			"inter.broker.listener.name",
			"inter.broker.listener.name=%s is not in listeners: add it there, or name a listener that is not the controller's",
			b.InterBrokerListener,
		)
	}
	return nil
}
