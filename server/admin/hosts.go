package admin

import (
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"strandline/metadata/config"
)

// Hosts lists the host names, besides localhost, that are accepted in a request's Host header.
type Hosts []string

// AllowedHosts returns the machine's name, the hosts of all listeners, and console.hosts.
func AllowedHosts(b *config.Broker) Hosts {
	machine, _ := os.Hostname() // if this fails, the other host names are still accepted
	short, _, _ := strings.Cut(machine, ".")
	hosts := append(Hosts{machine, short, b.AdvertisedController.Host}, b.Console.Hosts...)
	for _, l := range slices.Concat(b.Listeners, b.AdvertisedListeners) {
		hosts = append(hosts, l.Host)
	}
	for _, address := range slices.Concat(b.AdminListeners, b.SchemaRegistry.Listeners) {
		if u, err := url.Parse(address); err == nil {
			hosts = append(hosts, u.Hostname())
		}
	}
	return hosts
}

// Match reports whether a Host header is an IP address, localhost or one of the names in h. Rejecting other names
// prevents DNS rebinding attacks, which cannot use an IP address.
func (h Hosts) Match(header string) bool {
	host := strings.TrimSuffix((&url.URL{Host: header}).Hostname(), ".")
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	same := func(known string) bool { return strings.EqualFold(strings.TrimSuffix(known, "."), host) }
	return host != "" && (same("localhost") || slices.ContainsFunc(h, same))
}

// MayBeRebound reports whether a request may come from a page whose host name was pointed at this node. That is so
// only on loopback or for browsers. Other programs may use any host name, such as a load balancer's.
func MayBeRebound(r *http.Request) bool {
	fromBrowser := r.Header.Get("Origin")+r.Header.Get("Referer")+r.Header.Get("Sec-Fetch-Site") != "" ||
		strings.HasPrefix(r.UserAgent(), "Mozilla/")
	return r.Host != "" && (ArrivedOnLoopback(r) || fromBrowser)
}

// checkHost rejects unknown Host headers, to prevent DNS rebinding. Health probes are exempt. So is a listener that
// needs credentials, because a page of another site has none.
func checkHost(cfg Config, next http.Handler) http.Handler {
	if cfg.needsCredentials() {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if MayBeRebound(r) && !isHealthProbe(r) && !cfg.Access.Hosts.Match(r.Host) {
			http.Error(w, "This node does not know this host name. Use its IP address, or add the name to console.hosts.",
				http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}
