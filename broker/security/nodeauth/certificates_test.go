package nodeauth

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/keystore"
)

// withCertificate returns the settings of a node that asks for certificates on one listener, and has this common name.
func withCertificate(t *testing.T, listener, name string) string {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		Subject:  pkix.Name{CommonName: name},
		DNSNames: []string{"localhost"},
		NotAfter: time.Now().Add(time.Hour),
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	protocols := "CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,OPEN:PLAINTEXT," + listener
	return secured + fmt.Sprintf(
		"|listener.security.protocol.map=%s|ssl.client.auth=required|ssl.keystore.key=%s|"+
			"ssl.keystore.certificate.chain=%[3]s|ssl.truststore.certificates=%[3]s",
		protocols,
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
	)
}

func TestANodesCertificateNeedsASubject(t *testing.T) {
	for name, c := range map[string]struct {
		listener, subject, more string
		refused                 bool
	}{
		"for controllers":      {"CONTROLLER:SSL", "", "", true},
		"for brokers":          {"INTERNAL:SSL", "", "", true},
		"only requested":       {"INTERNAL:SSL", "", "|ssl.client.auth=requested", true},
		"mapped to no name":    {"INTERNAL:SSL", "node", "|ssl.principal.mapping.rules=RULE:^CN=node$//", true},
		"with a common name":   {"INTERNAL:SSL", "node", "", false},
		"accepted":             {"INTERNAL:SSL", "", "|node.principals=User:", false},
		"only for clients":     {"CLIENT:SSL", "", "", false},
		"nodes have passwords": {"INTERNAL:SASL_SSL", "", "|listener.name.internal.ssl.client.auth=required", false},
	} {
		_, err := newNode(t, withCertificate(t, c.listener, c.subject)+c.more)
		if c.refused {
			require.ErrorContains(t, err, "has no subject", name)
		} else {
			require.NoError(t, err, name)
		}
	}
}

func TestOnlyARealSubjectMakesANodeOfThoseWhoShareIt(t *testing.T) {
	admits := func(settings, listener, principal string) bool {
		return startNode(t, settings).guard(listener).Admits(t.Context(), principal)
	}
	named := withCertificate(t, "INTERNAL:SSL", "node")
	require.True(t, admits(named, "INTERNAL", "User:CN=node"))
	require.False(t, admits(named, "INTERNAL", keystore.Nameless))

	// In a transition, a listener for clients takes nodes too.
	nameless := withCertificate(t, "CLIENT:SSL", "") + "|node.security.transition=listeners"
	require.False(t, admits(nameless, "CLIENT", keystore.Nameless))
	require.True(t, admits(nameless+"|node.principals=User:", "CLIENT", keystore.Nameless))
}
