package kubernetes

import (
	"fmt"
	"slices"
	"strings"

	"strandline/cmd/strandline/security"
)

const (
	defaultClusterDomain = "cluster.local"
	// namedBrokersMax bounds the brokers whose own aliases the certificate lists. Java refuses a certificate above 32 KiB.
	namedBrokersMax = 32
)

// site has the names that the brokers' certificate cannot do without.
func (w wish) site() security.Site {
	hosts := []string{w.name + "-bootstrap." + w.namespace + ".svc", "*." + w.name + "." + w.namespace + ".svc"}
	if w.domain != "" {
		hosts = append(hosts, "*."+w.domain)
	}
	return security.Site{Hosts: hosts, Dir: keysDir}
}

// aliases returns every name that Kubernetes gives the Services and the pods.
func (w wish) aliases() (names []string) {
	services := []string{w.name, w.name + "-bootstrap"}
	if w.external {
		services = append(services, w.name+"-external")
	}
	for id := range min(w.brokers, namedBrokersMax) {
		// OpenSSL takes no wildcard for a name of two labels.
		names = append(names, fmt.Sprintf("%s-%d.%[1]s", w.name, id))
		if w.external {
			services = append(services, fmt.Sprintf("%s-%d-external", w.name, id))
		}
	}
	names = append(names, services...)
	suffixes := []string{"", ".svc", ".svc." + defaultClusterDomain}
	if w.clusterDomain != "" && w.clusterDomain != defaultClusterDomain {
		suffixes = append(suffixes, ".svc."+w.clusterDomain)
	}
	for _, name := range append(services, "*."+w.name) {
		for _, suffix := range suffixes {
			names = append(names, name+"."+w.namespace+suffix)
		}
	}
	return names
}

// clusterDomain finds Kubernetes' domain in the text of a pod's resolv.conf. It returns "" if that has none.
func clusterDomain(resolvConf, namespace string) string {
	for word := range strings.FieldsSeq(resolvConf) {
		if domain, found := strings.CutPrefix(word, namespace+".svc."); found {
			return strings.TrimSuffix(domain, ".")
		}
	}
	return ""
}

func containsAll(names, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(name string) bool { return !slices.Contains(names, name) })
}
