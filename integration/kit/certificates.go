package kit

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/authority"
)

// CA is a certificate authority of one test.
type CA struct {
	authority.KeyPair
	File string // the certificate in PEM: a trust store
	t    testing.TB
}

// Certificate is a key and a certificate that a CA has signed.
type Certificate struct {
	authority.KeyPair
	File string // key and certificate in PEM: a key store
	TLS  tls.Certificate
}

// NewCA makes an authority.
func NewCA(t testing.TB) *CA {
	t.Helper()
	pair, err := authority.New(authority.CertificateRequest{
		Name:     "test authority",
		Now:      time.Now().AddDate(-1, 0, 0),
		Lifetime: 2 * 365 * 24 * time.Hour,
	})
	require.NoError(t, err)
	return &CA{KeyPair: pair, File: privateFile(t, pair.Certificate), t: t}
}

// Issue makes a certificate with the subject CN=name, valid for a day. With hosts it
// suits a server and a client; without, only a client.
func (ca *CA) Issue(name string, hosts ...string) Certificate {
	ca.t.Helper()
	return ca.IssueAt(time.Now(), name, hosts...)
}

// IssueAt is Issue at another time. Two days ago gives an expired certificate.
func (ca *CA) IssueAt(now time.Time, name string, hosts ...string) Certificate {
	ca.t.Helper()
	pair, err := ca.KeyPair.Issue(authority.CertificateRequest{
		Name:     name,
		Hosts:    hosts,
		Now:      now,
		Lifetime: 24 * time.Hour,
	})
	require.NoError(ca.t, err)
	parsed, err := tls.X509KeyPair(pair.Certificate, pair.Key)
	require.NoError(ca.t, err)
	return Certificate{KeyPair: pair, File: privateFile(ca.t, pair.KeyStore()), TLS: parsed}
}

// Client returns the TLS settings of a client that trusts ca and presents own, if given.
func (ca *CA) Client(own ...Certificate) *tls.Config {
	c := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	c.RootCAs.AppendCertsFromPEM(ca.Certificate)
	for _, certificate := range own {
		c.Certificates = append(c.Certificates, certificate.TLS)
	}
	return c
}

// Stores returns the ssl.* settings of a node or a Java client that trusts ca and presents own.
func (ca *CA) Stores(own Certificate) map[string]string {
	return map[string]string{
		"ssl.keystore.type": "PEM", "ssl.keystore.location": own.File,
		"ssl.truststore.type": "PEM", "ssl.truststore.location": ca.File,
	}
}

func privateFile(t testing.TB, content []byte) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "store.pem")
	require.NoError(t, os.WriteFile(name, content, 0o600))
	return name
}
