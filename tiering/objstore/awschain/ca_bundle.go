package awschain

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
)

// ErrCABundle is the cause of ReadCABundle's errors.
var ErrCABundle = errors.New("AWS_CA_BUNDLE cannot be used")

// ReadCABundle returns the PEM in the file that AWS_CA_BUNDLE names, or nil if that is not set.
func ReadCABundle() ([]byte, error) {
	name := os.Getenv("AWS_CA_BUNDLE")
	if name == "" {
		return nil, nil
	}
	pem, err := os.ReadFile(name)
	if err == nil && !x509.NewCertPool().AppendCertsFromPEM(pem) {
		err = fmt.Errorf("%s holds no certificate in PEM format", name)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w; set it to a PEM file with the store's CA, or unset it", ErrCABundle, err)
	}
	return pem, nil
}
