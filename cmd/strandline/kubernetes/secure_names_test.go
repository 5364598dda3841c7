package kubernetes

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/cmd/strandline/security"
)

func TestTheCertificateHasEveryNameOfKubernetes(t *testing.T) {
	w := defaultWish()
	w.external, w.domain, w.brokers = true, "example.com", 4
	w.clusterDomain = clusterDomain("nameserver 10.0.0.1\nsearch logs.svc.k8s.corp svc.k8s.corp k8s.corp\n", "logs")
	s := state{}.after(mustPlan(t, w, state{}, installedAt)...)
	leaf := certificate(t, s.secrets["s-security"].files["node.pem"])
	for _, name := range []string{"s", "s-bootstrap", "s-external", "s-3-external", "s-0.s", "s-3.s"} {
		require.Contains(t, leaf.DNSNames, name)
		for _, suffix := range []string{".logs", ".logs.svc", ".logs.svc.cluster.local", ".logs.svc.k8s.corp"} {
			require.NoError(t, leaf.VerifyHostname(name+suffix))
		}
	}
	require.Error(t, leaf.VerifyHostname("other.logs.svc"))
}

func TestTheLargestCertificateSuitsJava(t *testing.T) {
	w := defaultWish()
	w.name, w.namespace, w.brokers = strings.Repeat("n", 48), strings.Repeat("s", 63), 1000
	w.external, w.domain, w.clusterDomain = true, "example.com", strings.Repeat("d", 40)
	s := state{}.after(mustPlan(t, w, state{}, installedAt)...)
	require.Less(t, len(certificate(t, s.secrets[w.nodesSecret()].files["node.pem"]).Raw), 30<<10)
}

func TestAnOlderCertificateGainsItsAliasesWhereThatHarmsNothing(t *testing.T) {
	w := defaultWish()
	installed := state{live: secured, running: true}.after(mustPlan(t, w, state{}, installedAt)...)
	ca := installed.secrets["s-ca"].files
	other, err := security.NewAuthority(installedAt)
	require.NoError(t, err)
	// The user trusts a second authority, and has added a setting.
	edited := security.Folder{"ca.pem": slices.Concat(ca["ca.pem"], other["ca.pem"]), "server.properties": []byte("a=b")}
	issuedBy := func(issuer security.Folder) state {
		site := w.site()
		site.Hosts = append(site.Hosts, "10.0.0.1")
		nodes, err := issuer.IssueNodes(site, edited, installedAt)
		require.NoError(t, err)
		return installed.after(write{"s-security", nodes})
	}

	s := issuedBy(ca)
	writes := mustPlan(t, w, s, installedAt)
	require.Len(t, writes, 1)
	require.Subset(t, writes[0].files.NodeNames(), append(w.aliases(), "10.0.0.1"))
	require.True(t, ca.HasIssued(writes[0].files))
	require.Subset(t, writes[0].files, edited)
	require.Empty(t, mustPlan(t, w, s.after(writes...), installedAt))

	delete(s.secrets, "s-ca")
	require.Empty(t, mustPlan(t, w, s, installedAt), "the authority is kept elsewhere")
	require.Empty(t, mustPlan(t, w, issuedBy(other), installedAt), "the certificate is the user's")
}

func TestApplicationsGetOnlyCertificates(t *testing.T) {
	w := defaultWish()
	s := state{}.after(mustPlan(t, w, state{}, installedAt)...)
	ca := s.secrets["s-ca"].files
	require.Equal(t, string(ca["ca.pem"]), w.authorities(s))

	careless := maps.Clone(s.secrets["s-security"].files)
	careless["ca.pem"] = append([]byte("\ufeffpassword\n"), ca["authority.pem"]...)
	require.Equal(t, string(ca["ca.pem"]), w.authorities(s.after(write{"s-security", careless})))

	w.hasTrustStore, s.published = true, "the former copy"
	require.Equal(t, s.published, w.authorities(s), "running applications keep their CA")

	w.Mode = open
	require.Empty(t, w.authorities(s))
}
