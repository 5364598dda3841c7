package keystore

import (
	"bytes"
	"crypto"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"strandline/internal/textfile"
)

// storeContents is what a store holds, in any format.
type storeContents struct {
	key   crypto.PrivateKey // nil in a trust store, unless that is a PKCS12 key store
	certs []*x509.Certificate
}

const jksMagic = "\xfe\xed\xfe\xed"

// decodeStore detects the format of a store by its content. It decrypts a private key
// only if withKey is true.
func decodeStore(data []byte, s Source, withKey bool) (c storeContents, err error) {
	defer func() {
		if recover() != nil { // the decrypting libraries panic on some damaged input
			err = errors.New("it is damaged, or the password is wrong")
		}
	}()
	switch text := textfile.Text(data); {
	case bytes.HasPrefix(data, []byte(jksMagic)):
		return decodeJKS(data, s, withKey)
	case strings.Contains(text, "-----BEGIN "):
		return decodePEM([]byte(text), s.KeyPassword, withKey)
	case bytes.HasPrefix(data, []byte{0x30}): // an ASN.1 sequence
		return decodePKCS12(data, s.Password, withKey)
	}
	return c, errors.New("it is not in PEM, PKCS12 or JKS format")
}

func decodePKCS12(data []byte, password string, withKey bool) (storeContents, error) {
	if !withKey {
		if certs, err := pkcs12.DecodeTrustStore(data, password); err == nil {
			return storeContents{certs: certs}, nil
		}
	}
	key, first, rest, err := pkcs12.DecodeChain(data, password) // a key store may serve as a trust store
	switch {
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return storeContents{}, errors.New("the store's password is wrong or missing")
	case err != nil && !withKey:
		return storeContents{}, errors.New(
			"it is not a PKCS12 trust store: write it with keytool -importcert, or use the certificates in PEM format")
	case err != nil:
		return storeContents{}, fmt.Errorf("a PKCS12 key store must hold one private key and its certificate: %w", err)
	}
	return storeContents{key: key, certs: append([]*x509.Certificate{first}, rest...)}, nil
}

// withoutJKSPassword returns the store with the checksum of an empty password. Java opens a trust store without a
// password, and then verifies no checksum. The library always verifies it.
func withoutJKSPassword(data []byte) []byte {
	entries := data[:max(0, len(data)-sha1.Size)]
	sum := sha1.Sum(slices.Concat([]byte("Mighty Aphrodite"), entries)) // the format's constant follows the password
	return slices.Concat(entries, sum[:])
}

func decodeJKS(data []byte, s Source, withKey bool) (c storeContents, err error) {
	store := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	if !withKey && s.Password == "" {
		data = withoutJKSPassword(data)
	}
	if err := store.Load(bytes.NewReader(data), latin1(s.Password)); err != nil {
		return c, fmt.Errorf("the store's password is wrong, or the file is damaged: %w", err)
	}
	for _, alias := range store.Aliases() {
		var chain []jks.Certificate
		switch trusted, err := store.GetTrustedCertificateEntry(alias); {
		case err == nil:
			chain = append(chain, trusted.Certificate)
		case !withKey:
			chain, _ = store.GetPrivateKeyEntryCertificateChain(alias)
			chain = chain[:min(1, len(chain))] // Java trusts only the key's own certificate
		case c.key != nil:
			return c, errors.New("it holds several private keys: keep one")
		default:
			password := s.KeyPassword
			if password == "" {
				password = s.Password
			}
			entry, err := store.GetPrivateKeyEntry(alias, latin1(password))
			if err != nil {
				return c, errKeyPassword
			}
			if c.key, err = parseKey(entry.PrivateKey); err != nil {
				return c, err
			}
			chain = entry.CertificateChain
		}
		for _, each := range chain {
			cert, err := x509.ParseCertificate(each.Content)
			if err != nil {
				return c, err
			}
			c.certs = append(c.certs, cert)
		}
	}
	return c, nil
}

// latin1 encodes a password for the JKS library, which takes each byte as one character.
func latin1(password string) []byte {
	var b []byte
	for _, r := range password {
		b = append(b, byte(r))
	}
	return b
}

// hasKeyAndCA reports whether the store has a private key, and a CA besides the key's own certificate.
func (c storeContents) hasKeyAndCA() bool {
	if c.key == nil {
		return false
	}
	pair, err := c.keyPair()
	return slices.ContainsFunc(c.certs, func(cert *x509.Certificate) bool {
		isOwn := err == nil && cert.Equal(pair.Leaf)
		return !isOwn && (cert.IsCA || cert.Version < 3) // an older certificate cannot say that it is no CA
	})
}

// keyPair finds the private key's certificate and builds its chain of issuers. A key store may list them in any order,
// among unrelated certificates.
func (c storeContents) keyPair() (*tls.Certificate, error) {
	signer, ok := c.key.(crypto.Signer)
	if !ok {
		return nil, errors.New("it holds no RSA, EC or Ed25519 private key")
	}
	at := slices.IndexFunc(c.certs, func(cert *x509.Certificate) bool {
		public, ok := cert.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		return ok && public.Equal(signer.Public())
	})
	if at < 0 {
		return nil, errors.New("none of its certificates belongs to its private key")
	}
	chain := []*x509.Certificate{c.certs[at]}
	for i := 0; i < len(chain); i++ {
		for _, cert := range c.certs {
			if bytes.Equal(cert.RawSubject, chain[i].RawIssuer) && !slices.ContainsFunc(chain, cert.Equal) {
				chain = append(chain, cert)
			}
		}
	}
	pair := &tls.Certificate{PrivateKey: c.key, Leaf: chain[0]}
	for _, cert := range chain {
		pair.Certificate = append(pair.Certificate, cert.Raw)
	}
	return pair, nil
}
