package keystore

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// mountSecret gives dir a Secret's files as a kubelet does: as links through ..data, which it swaps.
func mountSecret(t *testing.T, dir string, files map[string]string) {
	version, err := os.MkdirTemp(dir, "..version")
	require.NoError(t, err)
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(version, name), []byte(text), 0o600))
		if err := os.Symlink("..data/"+name, filepath.Join(dir, name)); !os.IsExist(err) {
			require.NoError(t, err)
		}
	}
	require.NoError(t, os.Symlink(version, dir+"/..next"))
	require.NoError(t, os.Rename(dir+"/..next", dir+"/..data"))
}

func secretOf(ca, own *issued) map[string]string {
	return map[string]string{
		"tls.crt": own.store().Certificates, "tls.key": own.store().Key, "ca.crt": ca.store().Certificates,
	}
}

func secretSettings(dir string) Settings {
	return Settings{
		KeyStore:   Source{Location: dir + "/tls.crt"},
		TrustStore: Source{Location: dir + "/ca.crt"},
		ClientAuth: ClientAuthRequired,
	}
}

func TestASecretIsRenewedWithEachKindOfKey(t *testing.T) {
	dir, root := t.TempDir(), issue(t, nil, "root")
	middle := issue(t, root, "middle", func(c *x509.Certificate) { c.IsCA = true })
	first := issue(t, root, "node")
	mountSecret(t, dir, secretOf(root, first))
	server, err := Open(secretSettings(dir))
	require.NoError(t, err)

	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	_, edKey, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	edDER, err := x509.MarshalPKCS8PrivateKey(edKey)
	require.NoError(t, err)
	for key, block := range map[*crypto.Signer]*pem.Block{
		new(crypto.Signer(rsaKey)): {Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(rsaKey)},
		new(crypto.Signer(edKey)):  {Type: "PRIVATE KEY", Bytes: edDER},
	} {
		template := *first.cert
		template.SubjectKeyId, template.AuthorityKeyId = nil, nil
		der, err := x509.CreateCertificate(rand.Reader, &template, middle.cert, (*key).Public(), middle.key)
		require.NoError(t, err)
		mountSecret(t, dir, map[string]string{
			"tls.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) + middle.store().Certificates,
			"tls.key": string(pem.EncodeToMemory(block)),
			"ca.crt":  root.store().Certificates,
		})
		changed, err := server.Reload()
		require.NoError(t, err)
		require.True(t, changed)
		_, c, _, err := meet(t, server, open(t, root, first), "host")
		require.NoError(t, err)
		require.Equal(t, der, c.ConnectionState().PeerCertificates[0].Raw)
	}
}

func TestARenewalMustFitTheCAOfItsSecret(t *testing.T) {
	ca, other := issue(t, nil, "ca"), issue(t, nil, "other")
	first, stranger := issue(t, ca, "node"), issue(t, other, "node")
	withoutCA := func(own *issued) map[string]string {
		files := secretOf(ca, own)
		delete(files, "ca.crt")
		return files
	}
	for name, c := range map[string]struct {
		before, after map[string]string
		refused       bool
	}{
		"the same CA":            {secretOf(ca, first), secretOf(ca, issue(t, ca, "node")), false},
		"another issuer":         {secretOf(ca, first), secretOf(ca, stranger), true},
		"a changed CA":           {secretOf(ca, first), secretOf(other, stranger), false},
		"an issuer without a CA": {withoutCA(first), withoutCA(stranger), false},
		"a change to such a one": {secretOf(ca, first), withoutCA(stranger), false},
		"the clients' CA":        {secretOf(other, first), secretOf(other, issue(t, ca, "node")), false},
		"only the CA changes":    {secretOf(ca, first), secretOf(other, first), false},
	} {
		for _, isTrustStore := range []bool{false, true} {
			dir := t.TempDir()
			settings := Settings{KeyStore: Source{Location: dir + "/tls.crt"}}
			if isTrustStore && c.after["ca.crt"] != "" {
				settings = secretSettings(dir)
			}
			mountSecret(t, dir, c.before)
			s, err := Open(settings)
			require.NoError(t, err, name)
			mountSecret(t, dir, c.after)
			_, err = s.Reload()
			if !c.refused {
				require.NoError(t, err, name)
				continue
			}
			require.ErrorContains(t, err, "ca.crt beside the new certificate rejects it", name)
			require.True(t, s.current.Load().pair.Leaf.Equal(first.cert))
			mountSecret(t, dir, secretOf(other, stranger))
			changed, err := s.Reload()
			require.NoError(t, err)
			require.True(t, changed, "the CA has followed")
		}
	}
}

func TestASwapBetweenTwoReadsIsNoFailure(t *testing.T) {
	ca := issue(t, nil, "ca")
	old, renewed := secretOf(ca, issue(t, ca, "old")), secretOf(ca, issue(t, ca, "renewed"))
	for swapAt := range 3 {
		for _, vanishes := range []bool{false, true} {
			reads := -1
			store, err := readSecret("tls.crt", func(name string) ([]byte, error) {
				reads++
				switch {
				case reads < swapAt:
					return []byte(old[name]), nil
				case reads == swapAt && vanishes:
					return nil, fs.ErrNotExist
				}
				return []byte(renewed[name]), nil
			})
			require.NoError(t, err)
			require.Equal(t, renewed["tls.key"]+"\n"+renewed["tls.crt"], string(store))
		}
	}
}

func TestOtherShapesOfASecret(t *testing.T) {
	ca := issue(t, nil, "ca")
	own := issue(t, ca, "own").store()
	for name, c := range map[string]struct{ location, certificates, key, refusal string }{
		"the key in both files": {"tls.crt", own.Key + own.Certificates, own.Key, ""},
		"one file":              {"tls.crt", own.Key + own.Certificates, "", ""},
		"byte order marks":      {"tls.crt", "\ufeff" + own.Certificates, "\ufeff" + own.Key, ""},
		"no key":                {"tls.crt", own.Certificates, "", "its key must be in tls.key beside it"},
		"another key":           {"tls.crt", own.Certificates, ca.store().Key, "none of its certificates belongs"},
		"the folder":            {"", own.Certificates, own.Key, "such as the tls.crt of a Secret"},
	} {
		dir, files := t.TempDir(), map[string]string{"tls.crt": c.certificates}
		if c.key != "" {
			files["tls.key"] = c.key
		}
		mountSecret(t, dir, files)
		_, err := Open(Settings{KeyStore: Source{Location: filepath.Join(dir, c.location)}})
		if c.refusal == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.refusal, name)
		}
	}
}

func TestAClientConnectsWithItsRenewedSecret(t *testing.T) {
	dir, ca := t.TempDir(), issue(t, nil, "ca")
	server := open(t, ca, issue(t, ca, "server"))
	mountSecret(t, dir, secretOf(ca, issue(t, ca, "first")))
	client, err := OpenClient(secretSettings(dir))
	require.NoError(t, err)
	requirePrincipal := func(want string) {
		s, _, err, _ := meet(t, server, client, "host")
		require.NoError(t, err)
		require.Equal(t, want, s.Principal())
	}
	requirePrincipal("User:CN=first")
	mountSecret(t, dir, secretOf(ca, issue(t, ca, "second", only(x509.ExtKeyUsageClientAuth))))
	requirePrincipal("User:CN=second")
	mountSecret(t, dir, map[string]string{"tls.crt": "damaged"})
	requirePrincipal("User:CN=second")
}

func TestAClientReadsAPipeOnce(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	_, err = w.WriteString(issue(t, nil, "ca").store().Certificates)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	client, err := OpenClient(Settings{TrustStore: Source{Location: fmt.Sprint("/dev/fd/", r.Fd())}})
	require.NoError(t, err)
	require.Nil(t, client.rereader)
}

func TestAHungDiskOnlyDelaysAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reads := make(chan struct{})
		r, start := &rereader{read: func() { <-reads }}, time.Now()
		r.await()
		r.await()
		require.Equal(t, 2*rereadWait, time.Since(start))
		reads <- struct{}{} // a second read would stay blocked, which fails the test
	})
}
