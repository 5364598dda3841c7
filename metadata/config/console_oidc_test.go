package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnIssuerNeedsHTTPSOrLoopback(t *testing.T) {
	for _, issuer := range []string{"https://id.example/realms/a/", "http://localhost:1", "http://[::1]:1"} {
		b, _, err := ParseBroker(map[string]string{oidcIssuerKey: issuer})
		require.NoError(t, err)
		require.Equal(t, OIDC{Issuer: issuer, PrincipalClaim: "sub"}, b.Console.OIDC)
	}
	for _, issuer := range []string{
		"id.example", "http://id.example", "https://", "https://me:hunter2@id.example", "https://id.example?hunter2",
	} {
		_, _, err := ParseBroker(map[string]string{oidcIssuerKey: issuer})
		require.ErrorContains(t, err, "want an https URL", issuer)
		require.NotContains(t, err.Error(), "hunter2")
	}
}
