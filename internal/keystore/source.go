package keystore

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"strandline/internal/textfile"
)

const (
	// storeBytesMax bounds what is read of a store's file.
	storeBytesMax = 16 << 20
	// A TLS Secret of Kubernetes keeps the certificates and their key in these files.
	secretCertificates, secretKey = "tls.crt", "tls.key"
	// secretIssuers has the CAs with which clients verify those certificates. Not every issuer writes it.
	secretIssuers = "ca.crt"
	// secretReadsMax bounds the attempts to read one version of such a Secret.
	secretReadsMax = 5
)

// readSource returns the bytes of a store, or nil if none is configured.
func readSource(s Source) ([]byte, error) {
	switch {
	case s.Location != "":
		return readFile(s.Location)
	case s.Key+s.Certificates == "":
		return nil, nil
	}
	return []byte(s.Key + "\n" + s.Certificates), nil
}

// readKeyStore is readSource, but adds the key of a TLS Secret to its certificates.
func readKeyStore(s Source) ([]byte, error) {
	if filepath.Base(s.Location) == secretCertificates {
		return readSecret(s.Location, readFile)
	}
	data, err := readSource(s)
	if errors.Is(err, syscall.EISDIR) {
		return nil, fmt.Errorf("it is a folder: name a file, such as the %s of a Secret", secretCertificates)
	}
	return data, err
}

// readSecret returns the certificates and the key of one version of a Secret. A kubelet swaps all files at once, and
// then deletes the old ones. So a swap can pair the old certificate with the new key, or make one read fail.
func readSecret(location string, read func(string) ([]byte, error)) (store []byte, err error) {
	for range secretReadsMax {
		store, err = readSecretOnce(location, read)
		if err == nil {
			break
		}
	}
	return store, err
}

func readSecretOnce(location string, read func(string) ([]byte, error)) ([]byte, error) {
	certificates, err := read(location)
	if err != nil {
		return nil, err
	}
	text := textfile.Text(certificates)
	if !strings.Contains(text, "-----BEGIN ") || strings.Contains(text, "PRIVATE KEY-----") {
		return certificates, nil // a whole key store that only has this name
	}
	key, err := read(strings.TrimSuffix(location, secretCertificates) + secretKey)
	if err != nil {
		return nil, fmt.Errorf("its key must be in %s beside it: %w", secretKey, err)
	}
	again, err := read(location)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(certificates, again) {
		return nil, errors.New("it changes while it is read")
	}
	return []byte(textfile.Text(key) + "\n" + text), nil
}

// readIssuers returns the CAs of the Secret that has a key store, or nil if there are none.
func readIssuers(keyStore Source) *x509.CertPool {
	if filepath.Base(keyStore.Location) != secretCertificates {
		return nil
	}
	data, err := readFile(strings.TrimSuffix(keyStore.Location, secretCertificates) + secretIssuers)
	issuers := x509.NewCertPool()
	if err != nil || !issuers.AppendCertsFromPEM([]byte(textfile.Text(data))) {
		return nil
	}
	return issuers
}

func readFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, storeBytesMax))
}
