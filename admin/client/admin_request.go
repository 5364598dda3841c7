package client

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/broker/security/clientauth"
	"strandline/internal/keystore"
	"strandline/metadata/config"
)

const refusalBytesMax = 300

// DoAdminRequest sends a request to an admin listener, and logs in if that asks for it. The request's context bounds it.
func (fl *Flags) DoAdminRequest(req *http.Request) (*http.Response, error) {
	if req.URL.Scheme == "https" && fl.adminToken != "" {
		req.Header.Set("Authorization", "Bearer "+fl.adminToken)
	}
	resp, err := fl.sendAdminRequest(req)
	if err == nil && isRefusal(resp) {
		resp, err = fl.repeatWithLogin(req, resp)
	}
	switch {
	case err != nil:
		return nil, err
	case resp.StatusCode == http.StatusBadRequest && req.URL.Scheme == "http":
		if fl.security.SpeaksTLS(req.Context(), req.URL.Host) {
			err = fmt.Errorf("the admin listener uses TLS; give --admin https://%s, and its authority in --command-config",
				req.URL.Host)
		}
	case isRefusal(resp):
		reason, _ := io.ReadAll(io.LimitReader(resp.Body, refusalBytesMax)) // the status is enough without it
		err = fmt.Errorf(
			"the admin listener %s refuses this client (%s: %s); leave out --admin and %s to ask over Kafka, "+
				"or give --command-config the node's admin.token or a certificate that its admin.principals lists",
			req.URL.Host, resp.Status, output.SafeText(strings.TrimSpace(string(reason))), AdminEnv)
	}
	if err != nil {
		_ = resp.Body.Close()
		return nil, &ExplainedError{Err: err}
	}
	return resp, nil
}

func isRefusal(resp *http.Response) bool {
	return resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden
}

// repeatWithLogin sends req again with the credentials that its refusal asks for. Without those, it returns the refusal.
func (fl *Flags) repeatWithLogin(req *http.Request, refusal *http.Response) (*http.Response, error) {
	authorization, err := fl.answerChallenges(req, refusal.Header.Values("WWW-Authenticate"))
	if err == nil && authorization == "" {
		return refusal, nil
	}
	_ = refusal.Body.Close()
	if err != nil {
		return nil, &ExplainedError{Err: fmt.Errorf("logging in at the admin listener %s: %w", req.URL.Host, err)}
	}
	again := req.Clone(req.Context())
	again.Header.Set("Authorization", authorization)
	return fl.sendAdminRequest(again)
}

// answerChallenges returns the Authorization header to try next, or "". Only an address that the user gave gets one,
// because the address that a broker reports may be another program's on this machine.
func (fl *Flags) answerChallenges(req *http.Request, challenges []string) (string, error) {
	wanted := report.PasswordChallenge
	if fl.SASLMechanism() == config.OAuthBearer {
		wanted = report.OAuthChallenge
	}
	switch {
	case fl.adminFrom == FromDefault || len(challenges) == 0:
		return "", nil
	case fl.adminToken != "" && req.URL.Scheme == "http":
		return "Bearer " + fl.adminToken, nil
	case slices.Contains(challenges, wanted) && keepsSecrets(req.URL):
		return fl.security.HTTPAuthorization(req.Context())
	}
	return "", nil
}

// keepsSecrets reports whether no other machine can read a request to u.
func keepsSecrets(u *url.URL) bool {
	return u.Scheme == "https" || u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
}

func (fl *Flags) sendAdminRequest(req *http.Request) (*http.Response, error) {
	transport := &http.Transport{
		Proxy:             http.ProxyFromEnvironment,
		DialContext:       clientauth.DialHost,
		DisableKeepAlives: true,
	}
	if stores := fl.security.Stores; stores != nil {
		transport.TLSClientConfig = stores.ClientConfig(req.URL.Hostname())
	}
	resp, err := transport.RoundTrip(req)
	if failure, ok := errors.AsType[*keystore.Failure](keystore.ExplainTLSError(err)); ok {
		return nil, &ExplainedError{
			Err: fmt.Errorf("TLS with the admin listener %s failed: %w; the ssl.* settings come from --command-config",
				req.URL.Host, failure),
		}
	}
	return resp, err
}
