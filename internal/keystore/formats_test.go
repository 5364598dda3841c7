package keystore

import (
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
	"software.sslmate.com/src/go-pkcs12"
)

func TestPEMIsReadLikeAConfigurationFile(t *testing.T) {
	own := issue(t, nil, "own")
	text := own.store().Key + own.store().Certificates
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().
		String(strings.ReplaceAll(text, "\n", "\r\n"))
	for _, saved := range []string{"\xef\xbb\xbf" + text, strings.ReplaceAll(text, "\n", "\r"), utf16} {
		c, err := decodeStore([]byte(saved), Source{}, true)
		require.NoError(t, err)
		require.True(t, own.key.Equal(c.key))
		require.True(t, own.cert.Equal(c.certs[0]))
	}
}

func TestAKeyStoreAsTrustStoreAdmitsItsCAsClientsWithAWarning(t *testing.T) {
	ca := issue(t, nil, "ca")
	own := issue(t, ca, "own")
	must := func(data []byte, err error) []byte {
		require.NoError(t, err)
		return data
	}
	issuers := []*x509.Certificate{ca.cert}
	for name, c := range map[string]struct {
		store         []byte
		admits, warns bool
	}{
		"a key with its chain": {must(pkcs12.Modern.Encode(own.key, own.cert, issuers, "secret")), true, true},
		"a key alone":          {must(pkcs12.Modern.Encode(own.key, own.cert, nil, "secret")), false, false},
		"a trust store":        {must(pkcs12.Modern.EncodeTrustStore(issuers, "secret")), true, false},
	} {
		file := filepath.Join(t.TempDir(), "store.p12")
		require.NoError(t, os.WriteFile(file, c.store, 0o600))
		settings := Settings{
			KeyStore:   own.store(),
			TrustStore: Source{Location: file, Password: "secret"},
			ClientAuth: ClientAuthRequired,
		}
		var log strings.Builder
		set, err := OpenSet(map[string]Settings{"SSL": settings}, slog.New(slog.NewTextHandler(&log, nil)), nil)
		require.NoError(t, err)
		_, _, refusal, _ := meet(t, set.ForListener("SSL"), open(t, ca, issue(t, ca, "other")), "host")
		require.NoError(t, set.Close(t.Context()))
		require.Equal(t, c.admits, refusal == nil, name)
		require.Equal(t, c.warns, strings.Contains(log.String(), "admits every client of the CA"), name)
	}
}
