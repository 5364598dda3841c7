package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"time"
)

// Cause classifies a Failure. It is a metric's label.
type Cause string

// Causes.
const (
	WrongProtocol Cause = "protocol"
	Expired       Cause = "expired"
	WrongName     Cause = "name"
	WrongUsage    Cause = "usage"
	Untrusted     Cause = "untrusted"
	Refused       Cause = "refused" // the peer refused the handshake
	Unmapped      Cause = "unmapped"
	Closed        Cause = "closed"
	TimedOut      Cause = "timeout"
	Busy          Cause = "busy"
	Other         Cause = "other"
)

// Failure says in one sentence why TLS failed.
type Failure struct {
	Cause    Cause
	Sentence string
}

func (f *Failure) Error() string { return f.Sentence }

func newFailure(cause Cause, format string, args ...any) *Failure {
	// A peer chooses the names in its certificate, so the length is bounded.
	return &Failure{Cause: cause, Sentence: fmt.Sprintf("%.1000s", fmt.Sprintf(format, args...))}
}

// LooksLikeTLS reports whether the first bytes from a peer are a TLS handshake or alert.
func LooksLikeTLS(firstBytes []byte) bool {
	return len(firstBytes) >= 2 && (firstBytes[0] == 0x15 || firstBytes[0] == 0x16) && firstBytes[1] == 3
}

// ExplainTLSError turns an error of TLS into a *Failure, and returns any other error as it is.
// With TLS 1.3, a client learns that its certificate was refused only when it reads.
func ExplainTLSError(err error) error {
	if f := classifyTLSError(err); f != nil {
		return f
	}
	return err
}

func classifyTLSError(err error) *Failure {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f
	}
	if e, ok := errors.AsType[tls.RecordHeaderError](err); ok && e.Conn != nil {
		return newFailure(WrongProtocol,
			"the peer does not speak TLS: both sides need the same security protocol, SSL or SASL_SSL")
	}
	if e, ok := errors.AsType[x509.HostnameError](err); ok {
		return newFailure(WrongName, "the certificate %q lacks the name %s; its subject alternative names are [%s]: "+
			"connect by one of them, or issue a certificate with this name", Subject(e.Certificate), e.Host,
			strings.Join(certHosts(e.Certificate), ", "))
	}
	if e, ok := errors.AsType[x509.UnknownAuthorityError](err); ok && e.Cert != nil {
		return newFailure(Untrusted,
			"the certificate %q is signed by an unknown authority, %q: add that CA to the trust store",
			Subject(e.Cert), e.Cert.Issuer)
	}
	if e, ok := errors.AsType[x509.CertificateInvalidError](err); ok && e.Cert != nil {
		if f := validityFailure(e.Cert, time.Now()); f != nil && e.Reason == x509.Expired {
			return f
		}
		if e.Reason == x509.IncompatibleUsage {
			return newFailure(
				WrongUsage,
				"the certificate %q has the wrong extended key usage: a server needs serverAuth, a client clientAuth, and a node both",
				Subject(e.Cert),
			)
		}
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return newFailure(Untrusted, "the peer's certificate is not valid: %v", e.Err)
	}
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "remote error" {
		if code := reflect.ValueOf(e.Err); code.CanUint() { // crypto/tls does not export the type of a received alert
			return explainAlert(code.Uint(), e.Err)
		}
	}
	return nil
}

// explainAlert explains an alert of RFC 8446, section 6.
func explainAlert(code uint64, alert error) *Failure {
	switch code {
	case 40, 70, 71:
		return newFailure(
			Refused,
			"the peer ended the handshake (%v): it needs a client certificate, or shares no TLS version or cipher suite with this side",
			alert,
		)
	case 45:
		return newFailure(Expired,
			"the peer refused this side's certificate because it has expired or is not valid yet: renew it")
	case 48:
		return newFailure(Untrusted,
			"the peer does not trust the CA of this side's certificate: add that CA to the peer's trust store")
	case 116:
		return newFailure(Refused, "the listener requires a client certificate, and none was sent: configure a key store")
	}
	return newFailure(
		Refused,
		"the peer refused the handshake (%v): check the CA, the dates, the names and the key usage of this side's certificate",
		alert,
	)
}

func validityFailure(cert *x509.Certificate, now time.Time) *Failure {
	switch {
	case now.After(cert.NotAfter):
		return newFailure(Expired, "the certificate %q expired at %s: renew it",
			Subject(cert), cert.NotAfter.UTC().Format(time.RFC3339))
	case now.Before(cert.NotBefore):
		return newFailure(Expired, "the certificate %q is not valid before %s: check the clocks",
			Subject(cert), cert.NotBefore.UTC().Format(time.RFC3339))
	}
	return nil
}

// certHosts returns the hosts that a certificate is valid for.
func certHosts(cert *x509.Certificate) []string {
	all := append([]string(nil), cert.DNSNames...)
	for _, ip := range cert.IPAddresses {
		all = append(all, ip.String())
	}
	return all
}
