package client

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

func TestWhichSecretsAnAdminListenerGets(t *testing.T) {
	const (
		login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=alice\nsasl.password=secret\n"
		basic = "Basic YWxpY2U6c2VjcmV0"
	)
	passwords := []string{"Bearer", report.PasswordChallenge}
	for name, c := range map[string]struct {
		settings, url string
		discovered    bool
		challenges    []string
		want          string
	}{
		"HTTPS":                   {login, "https://node:1", false, passwords, basic},
		"loopback":                {login, "http://127.0.0.1:1", false, passwords, basic},
		"HTTP":                    {login, "http://node:1", false, passwords, ""},
		"an address of a broker":  {login, "http://localhost:1", true, passwords, ""},
		"another program":         {login, "http://localhost:1", false, []string{`Basic realm="x"`}, ""},
		"a token":                 {"admin.token=t", "http://node:1", false, []string{"Bearer"}, "Bearer t"},
		"a token, and no address": {"admin.token=t", "http://node:1", true, []string{"Bearer"}, ""},
	} {
		file := filepath.Join(t.TempDir(), "client.properties")
		require.NoError(t, os.WriteFile(file, []byte(c.settings), 0o600))
		args := []string{"--command-config", file}
		if !c.discovered {
			args = append(args, "--admin", c.url)
		}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.url, nil)
		require.NoError(t, err)
		got, err := resolvedFlags(t, args...).answerChallenges(req, c.challenges)
		require.NoError(t, err)
		require.Equal(t, c.want, got, name)
	}
}
