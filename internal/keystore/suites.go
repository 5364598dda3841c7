package keystore

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// baseConfig applies the protocols and cipher suites, which have the same names in Java
// and Go. It leaves out versions before TLS 1.2 and suites that Go lacks or calls insecure.
func baseConfig(settings Settings) (*tls.Config, error) {
	// Session tickets are disabled, so that each connection is checked against the current trust store.
	c := &tls.Config{
		MinVersion:                  tls.VersionTLS12,
		MaxVersion:                  tls.VersionTLS13,
		SessionTicketsDisabled:      true,
		DynamicRecordSizingDisabled: true,
	}
	allows := func(list []string, name string) bool { return len(list) == 0 || slices.Contains(list, name) }
	var has12, has13 bool
	for _, suite := range tls.CipherSuites() {
		switch {
		case !allows(settings.CipherSuites, suite.Name):
		case slices.Contains(suite.SupportedVersions, tls.VersionTLS13):
			has13 = allows(settings.Protocols, "TLSv1.3")
		default:
			has12 = allows(settings.Protocols, "TLSv1.2")
			c.CipherSuites = append(c.CipherSuites, suite.ID)
		}
	}
	switch {
	case !has12 && !has13:
		return nil, fmt.Errorf("ssl.enabled.protocols=%s and ssl.cipher.suites=%s leave nothing to use: "+
			"allow TLSv1.3 with TLS_AES_128_GCM_SHA256, or TLSv1.2 with a TLS_ECDHE suite",
			strings.Join(settings.Protocols, ","), strings.Join(settings.CipherSuites, ","))
	case !has12:
		c.MinVersion = tls.VersionTLS13
	case !has13:
		c.MaxVersion = tls.VersionTLS12
	}
	return c, nil
}
