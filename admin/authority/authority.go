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

// backdated lets a machine with a slow clock accept a new certificate.
const backdated = time.Hour

// Pair is a certificate and its private key, both in PEM.
type Pair struct{ Certificate, Key []byte }

// Request describes a certificate.
type Request struct {
	Name string // the common name; the subject holds nothing else
	// Hosts are DNS names and addresses. With hosts, the certificate suits a server as
	// well as a client. Without hosts, it suits only a client.
	Hosts    []string
	Now      time.Time
	Lifetime time.Duration
}

// New makes a self-signed authority that can sign certificates, but no further authorities.
func New(r Request) (Pair, error) {
	c := template(r)
	c.IsCA, c.MaxPathLenZero = true, true
	c.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	return sign(c, c, nil)
}

// Issue makes a key and a certificate that ca signs.
func (ca Pair) Issue(r Request) (Pair, error) {
	signer, err := tls.X509KeyPair(ca.Certificate, ca.Key)
	if err != nil {
		return Pair{}, err
	}
	if !signer.Leaf.IsCA {
		return Pair{}, errors.New("the certificate is not that of an authority")
	}
	c := template(r)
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

// template leaves out the serial number, so that package x509 draws a random one.
func template(r Request) *x509.Certificate {
	return &x509.Certificate{
		Subject:               pkix.Name{CommonName: r.Name},
		NotBefore:             r.Now.Add(-backdated),
		NotAfter:              r.Now.Add(r.Lifetime),
		BasicConstraintsValid: true,
	}
}

// sign makes a key for certificate c and signs c with parentKey. With a nil parentKey, c is self-signed.
func sign(c, parent *x509.Certificate, parentKey any) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	if parentKey == nil {
		parentKey = key
	}
	certificate, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), parentKey)
	if err != nil {
		return Pair{}, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	return Pair{
		Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		Key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}, err
}

// KeyStore returns the key followed by the certificate: Kafka's key store of type PEM.
func (p Pair) KeyStore() []byte { return append(append([]byte{}, p.Key...), p.Certificate...) }

// ParseKeyStore is the inverse of KeyStore.
func ParseKeyStore(store []byte) (Pair, error) {
	if _, err := tls.X509KeyPair(store, store); err != nil {
		return Pair{}, err
	}
	var p Pair
	for block, rest := pem.Decode(store); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			p.Certificate = append(p.Certificate, pem.EncodeToMemory(block)...)
		} else {
			p.Key = append(p.Key, pem.EncodeToMemory(block)...)
		}
	}
	return p, nil
}
