package certificates

import (
	"crypto/x509"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/authority"
	"strandline/broker/security/clientauth"
	"strandline/internal/keystore"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestWhenAWarningBeginsAndEnds(t *testing.T) {
	end := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		issuer           string
		lifetime, notice time.Duration
	}{
		{"company", 365 * day, 30 * day},
		{"company", 90 * day, 9 * day},
		{"company", 10 * time.Hour, time.Hour},
		{authority.NamePrefix + "X", 730 * day, 30 * day},
		{authority.NamePrefix + "X", 2 * day, day},
	} {
		cert := &x509.Certificate{NotBefore: end.Add(-c.lifetime), NotAfter: end}
		cert.Issuer.CommonName = c.issuer
		for _, role := range []keystore.Role{keystore.Own, keystore.NeededCA, keystore.OtherCA} {
			used := keystore.Certificate{Certificate: cert, Role: role}
			require.False(t, needsWarning(used, end.Add(-c.notice-time.Second)), c)
			require.True(t, needsWarning(used, end.Add(-c.notice)), c)
			require.Equal(t, role != keystore.OtherCA, needsWarning(used, end.Add(time.Second)), c)
		}
	}
}

// newCA returns the PEM of a CA that began a year ago, and has some time left.
func newCA(t *testing.T, name string, left time.Duration) string {
	const age = 365 * day
	ca, err := authority.New(authority.CertificateRequest{Name: name, Now: time.Now().Add(-age), Lifetime: age + left})
	require.NoError(t, err)
	return string(ca.Certificate)
}

func TestLogRepeatsDailyAndTellsOfTheExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trusted := keystore.Source{Certificates: newCA(t, "ca", day+time.Minute)}
		store, err := keystore.Open(keystore.Settings{TrustStore: trusted})
		require.NoError(t, err)
		var log strings.Builder
		w := Start(Config{
			Listeners:      map[string]*keystore.Store{"A": store, "B": store},
			OAuthProviders: map[string]*keystore.Store{"C": store},
			Image:          func() *image.Image { return nil },
			Logger:         slog.New(slog.NewTextHandler(&log, nil)),
		})
		require.Equal(t, `the CA certificate "CN=ca" of listener A, listener B, the OAuth settings of listener C `+
			"expires at 2000-01-02T00:01:00Z: renew it", w.Warnings()[0].Text)
		time.Sleep(day + 2*time.Minute)
		require.NoError(t, w.Close(t.Context()))
		require.Equal(t, 2, strings.Count(log.String(), "level=WARN"))
		require.Equal(t, 1, strings.Count(log.String(), "level=ERROR"))
	})
}

func TestMirrorCertificatesFollowItsProperties(t *testing.T) {
	const trust = "ssl.truststore.certificates"
	var cache mirrorCache
	names := func(properties map[string]string) (all []string) {
		for _, c := range cache.update([]request.Mirror{{Name: "m", Properties: properties}})["m"].certificates {
			all = append(all, c.Subject.CommonName)
		}
		return all
	}
	require.Equal(t, []string{"source", "registry"}, names(map[string]string{
		trust:                             newCA(t, "source", day),
		clientauth.RegistryPrefix + trust: newCA(t, "registry", day),
	}))
	require.Equal(t, []string{"renewed"}, names(map[string]string{trust: newCA(t, "renewed", day)}))
	require.Empty(t, names(nil))
}
