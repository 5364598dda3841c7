package keystore

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// script is a connection that delivers fixed bytes and keeps what it is sent.
type script struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (s *script) Read(p []byte) (int, error)     { return s.in.Read(p) }
func (s *script) Write(p []byte) (int, error)    { return s.out.Write(p) }
func (*script) Close() error                     { return nil }
func (*script) SetWriteDeadline(time.Time) error { return nil }

// FuzzHandshake takes its input as a client's side of TLS, as a certificate, and as a
// subject. Fixed bytes never finish a handshake, and each refusal has a bounded sentence.
func FuzzHandshake(f *testing.F) {
	ca := issue(f, nil, "ca")
	server, stranger := open(f, ca, issue(f, ca, "server")), issue(f, nil, "a,b").cert
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		c := &script{in: bytes.NewReader(nil)}
		require.Error(f, tls.Client(c, &tls.Config{ServerName: "host", MaxVersion: version}).Handshake())
		sized := func(b []byte) []byte { return append([]byte{0, byte(len(b) >> 8), byte(len(b))}, b...) }
		certificate := append([]byte{11}, sized(sized(sized(stranger.Raw)))...)
		f.Add(append(append(c.out.Bytes(), 0x16, 3, 3), sized(certificate)[1:]...))
	}
	f.Add(stranger.Raw)
	f.Add(stranger.RawSubject)
	f.Add([]byte("\x15\x03\x03\x00\x02\x02\x30"))
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Fuzz(func(t *testing.T, input []byte) {
		_, err := server.Accept(t.Context(), &script{in: bytes.NewReader(input)}, nil)
		var failure *Failure
		require.ErrorAs(t, err, &failure)
		require.LessOrEqual(t, len([]rune(failure.Sentence)), 1000)
		if cert, err := x509.ParseCertificate(input); err == nil {
			_, err = server.PrincipalOf([]*x509.Certificate{cert})
			require.Error(t, ExplainTLSError(err))
		}
		require.NotContains(t, Subject(&x509.Certificate{RawSubject: input}), "\x00")
	})
}
