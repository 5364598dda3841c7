package keystore

import (
	"bytes"
	"crypto/x509"
	"slices"
)

// Role says what a store uses a certificate for.
type Role int

// The roles of a certificate.
const (
	// Own is the certificate of the key store's key.
	Own Role = iota
	// NeededCA is an issuer of the Own certificate, or the trust store's CA that expires last.
	NeededCA
	// OtherCA is any other certificate of the trust store. The store cannot tell whether a peer depends on it.
	OtherCA
)

// Certificate is a certificate whose expiry can break a store's connections.
type Certificate struct {
	*x509.Certificate
	Role Role
}

// Certificates returns the certificates now in use, without the CAs that a renewed one has replaced.
// The caller must not change the result.
func (s *Store) Certificates() []Certificate { return s.current.Load().inUse }

// certificatesInUse gives the certificates of a key store's chain and of a trust store their roles.
func certificatesInUse(chain, trusted []*x509.Certificate) (all []Certificate) {
	for i, cert := range chain {
		// Peers get an intermediate CA from the chain, but a root from their trust stores.
		isRoot := bytes.Equal(cert.RawSubject, cert.RawIssuer)
		replaced := isRenewedIn(chain, cert) || (isRoot && isRenewedIn(trusted, cert))
		if i == 0 {
			all = append(all, Certificate{cert, Own})
		} else if !replaced {
			all = append(all, Certificate{cert, NeededCA})
		}
	}
	for _, ca := range trusted {
		if slices.ContainsFunc(chain, ca.Equal) || isRenewedIn(trusted, ca) {
			continue
		}
		role := OtherCA
		if hasSignedAny(ca, chain) || ca == lastToExpire(trusted) {
			role = NeededCA
		}
		all = append(all, Certificate{ca, role})
	}
	return all
}

// isRenewedIn reports whether certs has a certificate that verifies the same signatures as ca, and expires later.
func isRenewedIn(certs []*x509.Certificate, ca *x509.Certificate) bool {
	return slices.ContainsFunc(certs, func(c *x509.Certificate) bool {
		return c.NotAfter.After(ca.NotAfter) &&
			bytes.Equal(c.RawSubject, ca.RawSubject) &&
			bytes.Equal(c.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo)
	})
}

func hasSignedAny(ca *x509.Certificate, certs []*x509.Certificate) bool {
	return slices.ContainsFunc(certs, func(c *x509.Certificate) bool {
		return bytes.Equal(c.RawIssuer, ca.RawSubject) && c.CheckSignatureFrom(ca) == nil
	})
}

func lastToExpire(certs []*x509.Certificate) *x509.Certificate {
	return slices.MaxFunc(certs, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}
