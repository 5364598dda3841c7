package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/internal/connlimit"
)

// Store holds the key store and the trust store of one listener or client. It is safe
// for concurrent use.
type Store struct {
	current    atomic.Pointer[loadedStores]
	replacing  sync.Mutex
	dials      atomic.Bool
	unfinished connlimit.List // TLS handshakes in progress, apart from those that wait in queue
	queue      computeQueue
	queued     prometheus.Gauge // the length of queue; may be nil
	failed     func(Cause)      // counts a failed Accept; may be nil
	rereader   *rereader        // nil, except for a client with files
}

// Open loads the key store and the trust store, both of which are optional for a client. Without a trust store, the
// system's CAs are trusted.
func Open(settings Settings) (*Store, error) {
	m, err := loadStores(settings, nil)
	if err != nil {
		return nil, err
	}
	s := &Store{queue: computeQueue{free: computingMax()}}
	s.current.Store(m)
	return s, nil
}

// Reload reads the files again. After an error the old contents stay in use (K1).
func (s *Store) Reload() (changed bool, err error) {
	s.replacing.Lock()
	defer s.replacing.Unlock()
	old := s.current.Load()
	m, err := loadStores(old.settings, old)
	if err != nil || m == old {
		return false, err
	}
	if err := m.checkRenewal(old, s.dials.Load(), time.Now()); err != nil {
		return false, err
	}
	s.current.Store(m)
	return true, nil
}

// ServerConfig returns a server's configuration, which follows reloads.
func (s *Store) ServerConfig() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return s.current.Load().server, nil
	}}
}

// ClientConfig returns the configuration for one connection to host.
func (s *Store) ClientConfig(host string) *tls.Config {
	s.dials.Store(true)
	if s.rereader != nil {
		s.rereader.await()
	}
	m := s.current.Load()
	c := m.base.Clone()
	c.ServerName, c.RootCAs = host, m.roots
	if m.pair != nil {
		// Send the certificate even if the server lists other CAs, so that the refusal names the cause.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return m.pair, nil }
	}
	if !m.settings.VerifyHost {
		c.InsecureSkipVerify = true // only the host name goes unchecked; the chain is still verified
		c.VerifyConnection = func(state tls.ConnectionState) error {
			return verifyChain(state.PeerCertificates, m.roots, x509.ExtKeyUsageServerAuth, time.Now())
		}
	}
	return c
}

// Principal returns the principal of the client of a finished handshake.
func (s *Store) Principal(state tls.ConnectionState) (string, error) {
	if len(state.VerifiedChains) == 0 {
		return Anonymous, nil
	}
	return s.mapPrincipal(state.PeerCertificates[0])
}

// PrincipalOf returns the principal for a client certificate chain from a handshake that used a different Store. It
// fails if this Store does not trust the chain.
func (s *Store) PrincipalOf(chain []*x509.Certificate) (string, error) {
	if err := verifyChain(chain, s.current.Load().roots, x509.ExtKeyUsageClientAuth, time.Now()); err != nil {
		return "", err
	}
	return s.mapPrincipal(chain[0])
}

func (s *Store) mapPrincipal(cert *x509.Certificate) (string, error) {
	subject := Subject(cert)
	name, ok := mapSubject(s.current.Load().rules, subject)
	if !ok {
		return "", newFailure(Unmapped,
			"no rule of ssl.principal.mapping.rules matches the certificate %q: add a rule, or end the list with DEFAULT",
			subject)
	}
	return "User:" + name, nil
}

// OwnPrincipal returns the principal of this store's certificate, or "" if it has none.
func (s *Store) OwnPrincipal() string { return s.current.Load().ownPrincipal() }

func (l *loadedStores) ownPrincipal() string {
	if l.pair != nil {
		if name, ok := mapSubject(l.rules, Subject(l.pair.Leaf)); ok {
			return "User:" + name
		}
	}
	return ""
}

// InlineSettings returns the contents of the stores as PEM, under Kafka's keys. The private key is not encrypted.
func (s *Store) InlineSettings() (map[string]string, error) {
	m, settings := s.current.Load(), map[string]string{}
	add := func(key, kind string, der []byte) {
		settings[key] += string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	for _, cert := range m.trusted {
		add("ssl.truststore.certificates", "CERTIFICATE", cert.Raw)
	}
	if m.pair == nil {
		return settings, nil
	}
	for _, der := range m.pair.Certificate {
		add("ssl.keystore.certificate.chain", "CERTIFICATE", der)
	}
	der, err := x509.MarshalPKCS8PrivateKey(m.pair.PrivateKey)
	add("ssl.keystore.key", "PRIVATE KEY", der)
	return settings, err
}
