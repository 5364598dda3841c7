package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"time"
)

// clockSkewAllowance is how far new certificates are backdated, so that a machine with a slow clock accepts them.
const clockSkewAllowance = time.Hour

// NamePrefix begins the name of each authority that `strandline security init` makes.
const NamePrefix = "Strandline CA "

// KeyPair is a certificate and its private key, both in PEM.
type KeyPair struct{ Certificate, Key []byte }

// CertificateRequest describes a certificate.
type CertificateRequest struct {
	Name string // the common name; the subject holds nothing else
	// Hosts are DNS names and addresses. With hosts, the certificate suits a server as
	// well as a client. Without hosts, it suits only a client.
	Hosts    []string
	Now      time.Time
	Lifetime time.Duration
}

// New makes a self-signed authority that can sign certificates, but no further authorities.
func New(r CertificateRequest) (KeyPair, error) {
	c := certificateTemplate(r)
	c.IsCA, c.MaxPathLenZero = true, true
	c.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	return sign(c, c, nil)
}

// Issue makes a key and a certificate that p signs.
func (p KeyPair) Issue(r CertificateRequest) (KeyPair, error) {
	signer, err := tls.X509KeyPair(p.Certificate, p.Key)
	if err != nil {
		return KeyPair{}, err
	}
	if !signer.Leaf.IsCA {
		return KeyPair{}, errors.New("the certificate is not that of an authority")
	}
	c := certificateTemplate(r)
	c.KeyUsage = x509.KeyUsageDigitalSignature
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if len(r.Hosts) > 0 {
		c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range r.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	return sign(c, signer.Leaf, signer.PrivateKey)
}

// certificateTemplate returns an X.509 template for r. It has no serial number, so package x509 picks a random one.
func certificateTemplate(r CertificateRequest) *x509.Certificate {
	return &x509.Certificate{
		Subject:               pkix.Name{CommonName: r.Name},
		NotBefore:             r.Now.Add(-clockSkewAllowance),
		NotAfter:              r.Now.Add(r.Lifetime),
		BasicConstraintsValid: true,
	}
}

// sign makes a key for certificate c and signs c with parentKey. With a nil parentKey, c is self-signed.
func sign(c, parent *x509.Certificate, parentKey any) (KeyPair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return KeyPair{}, err
	}
	if parentKey == nil {
		parentKey = key
	}
	certificate, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), parentKey)
	if err != nil {
		return KeyPair{}, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	return KeyPair{
		Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		Key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}, err
}

// KeyStore returns the key followed by the certificate: Kafka's key store of type PEM.
func (p KeyPair) KeyStore() []byte { return append(append([]byte{}, p.Key...), p.Certificate...) }

// ParseKeyStore is the inverse of KeyStore.
func ParseKeyStore(store []byte) (KeyPair, error) {
	if _, err := tls.X509KeyPair(store, store); err != nil {
		return KeyPair{}, err
	}
	var p KeyPair
	for block, rest := pem.Decode(store); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			p.Certificate = append(p.Certificate, pem.EncodeToMemory(block)...)
		} else {
			p.Key = append(p.Key, pem.EncodeToMemory(block)...)
		}
	}
	return p, nil
}
