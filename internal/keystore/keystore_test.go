package keystore

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type issued struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// issue signs a certificate for the host "host". Without a ca it makes one.
func issue(t testing.TB, ca *issued, name string, changes ...func(*x509.Certificate)) *issued {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	own := &issued{key: key, cert: &x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		DNSNames:              []string{"host"},
		IsCA:                  ca == nil,
		BasicConstraintsValid: true,
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().Add(time.Hour),
	}}
	for _, change := range changes {
		change(own.cert)
	}
	if ca == nil {
		ca = own
	}
	der, err := x509.CreateCertificate(rand.Reader, own.cert, ca.cert, key.Public(), ca.key)
	require.NoError(t, err)
	own.cert, err = x509.ParseCertificate(der)
	require.NoError(t, err)
	return own
}

func (i *issued) store() Source {
	der, _ := x509.MarshalECPrivateKey(i.key)
	return Source{
		Key:          string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})),
		Certificates: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.cert.Raw})),
	}
}

func open(t testing.TB, ca, own *issued) *Store {
	settings := Settings{TrustStore: ca.store(), ClientAuth: ClientAuthRequired, VerifyHost: true}
	if own != nil {
		settings.KeyStore = own.store()
	}
	s, err := Open(settings)
	require.NoError(t, err)
	return s
}

// counted counts the writes to a socket.
type counted struct {
	net.Conn
	writes atomic.Int32
}

func (c *counted) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// meet runs both sides of a handshake over TCP. The client's error includes its first read.
func meet(t *testing.T, server, client *Store, host string) (s, c *Conn, serverErr, clientErr error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	dialed, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	accepted, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = dialed.Close(), accepted.Close() })
	done := make(chan struct{})
	go func() {
		defer close(done)
		if s, serverErr = server.Accept(t.Context(), &counted{Conn: accepted}, nil); serverErr == nil {
			_, serverErr = s.Write([]byte{1})
		}
	}()
	if c, clientErr = client.Connect(t.Context(), dialed, host); clientErr == nil {
		_, clientErr = c.Read(make([]byte, 1))
	}
	<-done
	return s, c, serverErr, clientErr
}

func expired(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }

func only(usage x509.ExtKeyUsage) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{usage} }
}

func TestFailuresNameTheirCause(t *testing.T) {
	ca, stranger := issue(t, nil, "ca"), issue(t, nil, "stranger")
	good := issue(t, ca, "good")
	for name, c := range map[string]struct {
		server, client     *issued
		host               string
		atServer, atClient Cause
	}{
		"expired server": {issue(t, ca, "s", expired), good, "host", Refused, Expired},
		"expired client": {good, issue(t, ca, "c", expired), "host", Expired, Expired},
		"missing name":   {good, good, "other", Refused, WrongName},
		"server's usage": {issue(t, ca, "s", only(x509.ExtKeyUsageClientAuth)), good, "host", Refused, WrongUsage},
		"client's usage": {good, issue(t, ca, "c", only(x509.ExtKeyUsageServerAuth)), "host", WrongUsage, Refused},
		"server's CA":    {issue(t, stranger, "s"), good, "host", Refused, Untrusted},
		"client's CA":    {good, issue(t, stranger, "c"), "host", Untrusted, Untrusted},
		"no certificate": {good, nil, "host", Other, Refused},
	} {
		_, _, serverErr, clientErr := meet(t, open(t, ca, c.server), open(t, ca, c.client), c.host)
		for err, want := range map[error]Cause{serverErr: c.atServer, clientErr: c.atClient} {
			f, ok := errors.AsType[*Failure](err)
			require.True(t, ok, "%s: %v", name, err)
			require.Equal(t, want, f.Cause, "%s: %v", name, err)
		}
	}
}

func TestWithoutTheNameCheckTheCAStillCounts(t *testing.T) {
	ca := issue(t, nil, "ca")
	client, err := Open(Settings{TrustStore: ca.store(), KeyStore: issue(t, ca, "c").store()})
	require.NoError(t, err)
	s, _, _, err := meet(t, open(t, ca, issue(t, ca, "s")), client, "other")
	require.NoError(t, err)
	require.Equal(t, "User:CN=c", s.Principal())
	_, _, _, err = meet(t, open(t, ca, issue(t, nil, "s")), client, "other")
	require.ErrorContains(t, err, "unknown authority")
}

func TestLargeWritesAndAClosingThatDoesNotWait(t *testing.T) {
	ca := issue(t, nil, "ca")
	store := open(t, ca, issue(t, ca, "node"))
	s, c, _, err := meet(t, store, store, "host")
	require.NoError(t, err)
	sent, got := make([]byte, 8*writeBatchBytes), make([]byte, 8*writeBatchBytes)
	_, _ = rand.Read(sent)
	socket := s.NetConn().(*counted)
	socket.writes.Store(0)
	written := make(chan error)
	go func() {
		for err := error(nil); err == nil; {
			_, err = s.Write(sent)
			written <- err
		}
		close(written)
	}()
	_, err = io.ReadFull(c, got)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, got))
	require.EqualValues(t, 8, socket.writes.Load())
	require.NoError(t, <-written)
	require.NoError(t, s.Close(), "the client reads no more")
	for err = range written {
	}
	require.Error(t, err)
}

func TestUnfinishedHandshakesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := issue(t, nil, "ca")
		store := open(t, ca, issue(t, ca, "node"))
		ended := make(chan Cause, 2*pendingHandshakesMax)
		silent := func() {
			near, _ := net.Pipe()
			go func() {
				_, err := store.Accept(context.Background(), near, nil)
				ended <- classifyTLSError(err).Cause
			}()
		}
		for range pendingHandshakesMax + 1 {
			silent()
		}
		require.Equal(t, Busy, <-ended)
		<-time.After(handshakeGrace)

		near, far := net.Pipe()
		go func() { _, _ = store.Connect(t.Context(), far, "host") }()
		c, err := store.Accept(t.Context(), near, nil)
		require.NoError(t, err, "a real client takes the oldest one's place")
		require.Equal(t, Busy, <-ended)
		began := time.Now()
		require.NoError(t, c.Close())
		require.Zero(t, time.Since(began), "closing does not wait for a peer that reads nothing")
		for range pendingHandshakesMax - 1 {
			require.Equal(t, TimedOut, <-ended)
		}
	})
}

func TestABadRenewalIsKeptOut(t *testing.T) {
	ca, file := issue(t, nil, "ca"), filepath.Join(t.TempDir(), "store")
	text := func(i *issued) string { return i.store().Key + i.store().Certificates }
	first := issue(t, ca, "node")
	require.NoError(t, os.WriteFile(file, []byte(text(first)), 0o600))
	s, err := Open(Settings{KeyStore: Source{Location: file}, TrustStore: ca.store(), ClientAuth: ClientAuthRequired})
	require.NoError(t, err)
	s.ClientConfig("host")
	for why, content := range map[string]string{
		"not in PEM":         "",
		"has no end":         text(first)[:len(text(first))-40],
		"belongs to its":     first.store().Key + ca.store().Certificates,
		"expired at":         text(issue(t, ca, "node", expired)),
		"extended key usage": text(issue(t, ca, "node", only(x509.ExtKeyUsageClientAuth))),
		"other nodes":        text(issue(t, ca, "node", only(x509.ExtKeyUsageServerAuth))),
		"none of the names":  text(issue(t, ca, "node", func(c *x509.Certificate) { c.DNSNames = []string{"other"} })),
		"unknown authority":  text(issue(t, nil, "node")),
	} {
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		_, err := s.Reload()
		require.ErrorContains(t, err, why)
		require.True(t, s.current.Load().pair.Leaf.Equal(first.cert))
	}
	require.NoError(t, os.WriteFile(file, []byte(text(issue(t, ca, "node"))), 0o600))
	for _, want := range []bool{true, false} {
		changed, err := s.Reload()
		require.NoError(t, err)
		require.Equal(t, want, changed)
	}
}

func TestSubjectsKeepTheirOrderAndEscapes(t *testing.T) {
	raw, err := asn1.Marshal(pkix.RDNSequence{
		{{Type: asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 25}, Value: "org"}},
		{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: " a,b=c#é "}},
		{{Type: asn1.ObjectIdentifier{2, 5, 4, 10}, Value: "x"}, {Type: asn1.ObjectIdentifier{2, 5, 4, 11}, Value: "y"}},
		{{Type: asn1.ObjectIdentifier{2, 5, 4, 5}, Value: "7"}},
	})
	require.NoError(t, err)
	require.Equal(t, `2.5.4.5=#130137,O=x+OU=y,CN=\ a\,b\=c\#é\ ,DC=org`, Subject(&x509.Certificate{RawSubject: raw}))
}

func TestMappingRules(t *testing.T) {
	rules, err := parseMappingRules(
		`RULE:^CN=(.*?),OU=Service.*$/$1/L, RULE:^CN=(.*),OU=(a\/b)$/$1x@$2\$$3$12/U ,RULE:CN=part/no/,RULE:^O=(.*)$/$1/`)
	require.NoError(t, err)
	for subject, want := range map[string]string{
		"CN=App,OU=Service,O=x": "app",
		"CN=n,OU=a/b":           "NX@A/B$$3N2",
		"CN=part,O=x":           "",
		"O=Org":                 "Org",
	} {
		got, ok := mapSubject(rules, subject)
		require.Equal(t, want, got)
		require.Equal(t, want != "", ok)
	}
	for _, bad := range []string{"RULE:a/b", "default", "RULE:(?=a)/b/", "DEFAULT x"} {
		_, err := parseMappingRules(bad)
		require.Error(t, err, bad)
	}
}

func TestANodesRenewalMustNotLoseItsSubject(t *testing.T) {
	ca := issue(t, nil, "ca")
	load := func(name string) *loadedStores { return open(t, ca, issue(t, ca, name)).current.Load() }
	named, nameless := load("node"), load("")
	require.ErrorContains(t, nameless.checkRenewal(named, true, time.Now()), "has no subject")
	require.NoError(t, nameless.checkRenewal(named, false, time.Now()), "a listener for clients")
	require.NoError(t, load("").checkRenewal(nameless, true, time.Now()), "the start has accepted that")
	require.NoError(t, named.checkRenewal(nameless, true, time.Now()))
}
