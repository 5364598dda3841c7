package keystore

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/youmark/pkcs8"
)

var errKeyPassword = errors.New("the private key does not decrypt: ssl.key.password is wrong or missing")

// pemBlock also matches a block without line breaks, which a properties file removes.
var pemBlock = regexp.MustCompile(`(?s)-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END [A-Z0-9 ]+-----`)

func decodePEM(data []byte, password string, withKey bool) (c storeContents, err error) {
	matches := pemBlock.FindAllSubmatch(data, -1)
	if len(matches) != bytes.Count(data, []byte("-----BEGIN ")) {
		return c, errors.New("a PEM block has no end")
	}
	for _, m := range matches {
		block, _ := pem.Decode(m[0])
		if block == nil {
			block = &pem.Block{Type: string(m[1])}
			if block.Bytes, err = base64.StdEncoding.DecodeString(string(bytes.Join(bytes.Fields(m[2]), nil))); err != nil {
				return c, fmt.Errorf("the PEM block %s is damaged", block.Type)
			}
		}
		switch {
		case block.Type == "CERTIFICATE":
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return c, err
			}
			c.certs = append(c.certs, cert)
		case !withKey || !strings.HasSuffix(block.Type, "PRIVATE KEY"):
		case c.key != nil:
			return c, errors.New("it holds several private keys: keep one")
		default:
			if c.key, err = decryptKey(block, password); err != nil {
				return c, err
			}
		}
	}
	return c, nil
}

func decryptKey(block *pem.Block, password string) (crypto.PrivateKey, error) {
	der, err := block.Bytes, error(nil)
	switch {
	case block.Headers["DEK-Info"] != "":
		// openssl's traditional format needs it.
		der, err = x509.DecryptPEMBlock(block, []byte(password))
	case block.Type != "ENCRYPTED PRIVATE KEY":
		return parseKey(der)
	case password == "":
		return nil, errKeyPassword
	default:
		if der, err = decryptTripleDES(der, password); errors.Is(err, errNotTripleDES) {
			key, _, err := pkcs8.ParsePrivateKey(block.Bytes, []byte(password))
			if err != nil {
				return nil, fmt.Errorf("%w, or its scheme is neither PBES2 nor PBE-SHA1-3DES", errKeyPassword)
			}
			return key, nil
		}
	}
	if err == nil {
		if key, err := parseKey(der); err == nil {
			return key, nil
		}
	}
	return nil, errKeyPassword
}

func parseKey(der []byte) (crypto.PrivateKey, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	return nil, errors.New("the private key is not an RSA, EC or Ed25519 key in PKCS8, PKCS1 or SEC1 form")
}
