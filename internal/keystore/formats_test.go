package keystore

import (
	"crypto/x509"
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

func TestAKeyStoreAsTrustStoreNeverAdmitsItsCAsClients(t *testing.T) {
	ca := issue(t, nil, "ca")
	own, peer := issue(t, ca, "own"), issue(t, ca, "peer")
	keyStore := func(of *issued, certs ...*x509.Certificate) []byte {
		data, err := pkcs12.Modern.Encode(of.key, certs[0], certs[1:], "secret")
		require.NoError(t, err)
		return data
	}
	trustStore, err := pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{ca.cert}, "secret")
	require.NoError(t, err)
	selfSigned := issue(t, nil, "self")
	for name, c := range map[string]struct {
		store           []byte
		refused, admits bool
	}{
		"a key with its chain": {store: keyStore(own, own.cert, ca.cert), refused: true},
		"the CA first":         {store: keyStore(own, ca.cert, own.cert), refused: true},
		"a key alone":          {store: keyStore(own, own.cert)},
		"a self-signed key":    {store: keyStore(selfSigned, selfSigned.cert)},
		"a key and a peer":     {store: keyStore(own, own.cert, peer.cert)},
		"a trust store":        {store: trustStore, admits: true},
		"the exported CA":      {store: []byte(ca.store().Certificates), admits: true},
	} {
		file := filepath.Join(t.TempDir(), "store.p12")
		require.NoError(t, os.WriteFile(file, c.store, 0o600))
		settings := Settings{KeyStore: own.store(), TrustStore: Source{Location: file, Password: "secret"}}
		_, err := Open(settings)
		require.NoError(t, err, "%s, where no client is asked for a certificate", name)
		for _, settings.ClientAuth = range []string{ClientAuthRequired, ClientAuthRequested} {
			server, err := Open(settings)
			if c.refused {
				require.ErrorIs(t, err, errAdmitsWholeCA, name)
				continue
			}
			require.NoError(t, err, name)
			require.NoError(t, os.WriteFile(file, keyStore(own, own.cert, ca.cert), 0o600))
			_, err = server.Reload()
			require.ErrorIs(t, err, errAdmitsWholeCA, name)
			require.NoError(t, os.WriteFile(file, c.store, 0o600))
			_, _, refusal, _ := meet(t, server, open(t, ca, issue(t, ca, "other")), "host")
			require.Equal(t, c.admits, refusal == nil, name)
		}
	}
}
