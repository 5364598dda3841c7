package httpauth

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

func scrape(url, remote, password string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, url+"/metrics", nil)
	r.RemoteAddr = remote + ":7"
	r.SetBasicAuth("alice", password)
	return r
}

func TestAnAdminPasswordNeedsTLSOrLoopback(t *testing.T) {
	g := newRig(t, withPlain)
	logins := NewAdminLogins(g.cfg)
	_, refusal := logins.Authenticate(scrape("https://node", "192.0.2.1", "secret"))
	require.Equal(t, http.StatusServiceUnavailable, refusal.Status, "the metadata may still have an old password")
	logins.Open()

	inClear := scrape("http://node", "192.0.2.1", "secret")
	_, refusal = logins.Authenticate(inClear)
	require.Equal(t, http.StatusUnauthorized, refusal.Status)
	require.Contains(t, refusal.Reason, "admin.token")
	require.Empty(t, logins.Challenges(inClear))

	for _, r := range []*http.Request{
		scrape("https://node", "192.0.2.1", "secret"), scrape("http://node", "127.0.0.1", "secret"),
	} {
		caller, refusal := logins.Authenticate(r)
		require.Nil(t, refusal)
		require.Equal(t, "User:alice", caller.Principal)
		require.Equal(t, []string{report.PasswordChallenge}, logins.Challenges(r))
		r.Header.Set("Sec-Fetch-Site", "cross-site")
		_, refusal = logins.Authenticate(r)
		require.Equal(t, http.StatusForbidden, refusal.Status)
	}
}

func TestWrongPasswordsAreSlowAndDelayNoScrape(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, withPlain)
		logins := NewAdminLogins(g.cfg)
		logins.Open()
		admitted := func(password string) bool {
			_, refusal := logins.Authenticate(scrape("https://node", "192.0.2.1", password))
			return refusal == nil
		}
		require.True(t, admitted("secret"))
		const rounds = 3
		began, guesses := time.Now(), make(chan bool)
		for range rounds * concurrentLoginsMax {
			go func() { guesses <- admitted("guess") }()
		}
		synctest.Wait()
		require.True(t, admitted("secret"))
		require.Zero(t, time.Since(began))
		for range rounds * concurrentLoginsMax {
			require.False(t, <-guesses)
		}
		require.Equal(t, rounds*g.cfg.Broker.SASL.FailureDelay, time.Since(began))
	})
}
