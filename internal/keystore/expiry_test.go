package keystore

import (
	"crypto/rand"
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCertificatesInUse(t *testing.T) {
	type certs = []*x509.Certificate
	renew := func(old, ca *issued) *x509.Certificate {
		next := *old.cert
		next.NotAfter = next.NotAfter.Add(time.Hour)
		der, err := x509.CreateCertificate(rand.Reader, &next, ca.cert, old.key.Public(), ca.key)
		require.NoError(t, err)
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		return cert
	}
	root := issue(t, nil, "root")
	middle := issue(t, root, "middle", func(c *x509.Certificate) { c.IsCA = true })
	leaf := issue(t, middle, "leaf").cert
	clients := issue(t, nil, "clients").cert
	rekeyed := issue(t, nil, "root", func(c *x509.Certificate) { c.NotAfter = c.NotAfter.AddDate(1, 0, 0) }).cert
	newRoot := renew(root, root)
	newMiddle := renew(middle, root)

	require.Equal(t,
		[]Certificate{{leaf, Own}, {middle.cert, NeededCA}, {root.cert, NeededCA}, {rekeyed, NeededCA}},
		certificatesInUse(certs{leaf, middle.cert}, certs{root.cert, rekeyed}), "a new key replaces no CA")
	require.Equal(t,
		[]Certificate{{leaf, Own}, {newMiddle, NeededCA}, {newRoot, NeededCA}},
		certificatesInUse(certs{leaf, middle.cert, newMiddle, root.cert}, certs{root.cert, newRoot}))
	require.Contains(t, certificatesInUse(certs{leaf, middle.cert}, certs{newMiddle}),
		Certificate{middle.cert, NeededCA}, "peers still get the old intermediate CA")
	require.Equal(t,
		[]Certificate{{clients, OtherCA}, {rekeyed, NeededCA}}, certificatesInUse(nil, certs{clients, rekeyed}))
	require.Equal(t, []Certificate{{root.cert, Own}}, certificatesInUse(certs{root.cert}, certs{root.cert}))
}
