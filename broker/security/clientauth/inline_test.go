package clientauth

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/authority"
)

func TestInlineSettingsNeedNoFile(t *testing.T) {
	pair, err := authority.New(authority.CertificateRequest{Name: "ca", Now: time.Now(), Lifetime: time.Hour})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "store.pem")
	require.NoError(t, os.WriteFile(file, pair.KeyStore(), 0o600))
	const secret = "a\"b\\n ${env:HOME}\r"
	given := map[string]string{
		"security.protocol":                       "SASL_SSL",
		"sasl.mechanism":                          "PLAIN",
		"ssl.endpoint.identification.algorithm":   "none",
		"ssl.key.location":                        file,
		"ssl.certificate.location":                file,
		"ssl.ca.location":                         "probe",
		"ssl.keystore.password":                   "unused",
		"schema.registry.ssl.truststore.location": file,
		"sasl.jaas.config": fmt.Sprintf(
			"m required username=ann password=%q ssl.truststore.location=%q;", secret, file),
	}
	require.ErrorContains(t, CheckInline(given), "names a file")
	inline, err := Inline(given)
	require.NoError(t, err)
	require.NoError(t, os.Remove(file))
	require.NoError(t, CheckInline(inline))
	parsed, err := Parse(inline)
	require.NoError(t, err)
	require.Equal(t, "SASL_SSL", parsed.Protocol())

	module, err := LoginModule(inline)
	require.NoError(t, err)
	certificate := string(pair.Certificate)
	require.Equal(t, map[string]string{"username": "ann", "password": secret, "ssl.truststore.certificates": certificate},
		module.Options)
	delete(inline, "sasl.jaas.config")
	require.Equal(t, map[string]string{
		"security.protocol":                           "SASL_SSL",
		"sasl.mechanism":                              "PLAIN",
		"ssl.endpoint.identification.algorithm":       "",
		"ssl.keystore.key":                            string(pair.Key),
		"ssl.keystore.certificate.chain":              certificate,
		"schema.registry.ssl.truststore.certificates": certificate,
	}, inline)
}
