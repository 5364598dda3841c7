package clientauth

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func TestAKeyFileIsReadLikeAConfigurationFile(t *testing.T) {
	const key, cert = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n", "-----BEGIN CERTIFICATE-----\nBBBB\n-----END CERTIFICATE-----\n"
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(key + cert)
	for _, saved := range []string{"\xef\xbb\xbf" + key + cert, utf16} {
		file := filepath.Join(t.TempDir(), "client.pem")
		require.NoError(t, os.WriteFile(file, []byte(saved), 0o600))
		values, err := ToJavaKeyNames(map[string]string{
			"security.protocol":        "SSL",
			"ssl.key.location":         file,
			"ssl.certificate.location": file,
		})
		require.NoError(t, err)
		require.Equal(t, []string{key, cert}, []string{
			values["ssl.keystore.key"], values["ssl.keystore.certificate.chain"],
		})
	}
}
