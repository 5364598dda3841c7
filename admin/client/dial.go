package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"strandline/broker/security/clientauth"
	"strandline/internal/keystore"
	"strandline/internal/peer"
)

// Dialer connects to the broker that advertises an address. The connection needs no TLS
// and no login.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// FlagsWithDialer returns the settings of a client inside a node, which reaches brokers only
// through dial. It opens no socket by itself, asks no admin listener and prints no notes.
func FlagsWithDialer(dial Dialer, bootstrap string, timeout time.Duration) *Flags {
	return &Flags{
		Bootstrap: bootstrap,
		Seeds:     []string{bootstrap},
		Output:    "text",
		Timeout:   timeout,
		Stderr:    io.Discard,
		security:  clientauth.Config{Dial: dial, ClientID: defaultClientID},
	}
}

// DefaultPrincipal is clientauth.Config.DefaultPrincipal for the command's login.
func (fl *Flags) DefaultPrincipal() (principal string, byCertificate bool) {
	return fl.security.DefaultPrincipal()
}

// peerCredentials returns the credentials of a direct call to a node. Only super users and node
// principals get an answer.
func (fl *Flags) peerCredentials(peer.Endpoint) (creds peer.Credentials, controller bool) {
	s := fl.security
	creds.Login = s.Mechanism
	if s.TLS {
		creds.TLS = func(ctx context.Context, socket net.Conn, host string) (net.Conn, error) {
			return s.Stores.Connect(ctx, socket, host)
		}
	}
	return creds, false
}

// DoAdminRequest sends a request to an admin listener. The request's context bounds it.
func (fl *Flags) DoAdminRequest(req *http.Request) (*http.Response, error) {
	transport := &http.Transport{
		Proxy:             http.ProxyFromEnvironment,
		DialContext:       clientauth.DialHost,
		DisableKeepAlives: true,
	}
	s := fl.security
	if req.URL.Scheme == "https" {
		if s.Stores != nil {
			transport.TLSClientConfig = s.Stores.ClientConfig(req.URL.Hostname())
		}
		if fl.adminToken != "" {
			req.Header.Set("Authorization", "Bearer "+fl.adminToken)
		}
	}
	resp, err := transport.RoundTrip(req)
	if failure, ok := errors.AsType[*keystore.Failure](keystore.ExplainTLSError(err)); ok {
		return nil, &ExplainedError{
			Err: fmt.Errorf("TLS with the admin listener %s failed: %w; the ssl.* settings come from --command-config",
				req.URL.Host, failure),
		}
	}
	if err != nil {
		return nil, err
	}
	switch {
	case resp.StatusCode == http.StatusBadRequest && req.URL.Scheme == "http":
		if fl.security.SpeaksTLS(req.Context(), req.URL.Host) {
			err = fmt.Errorf("the admin listener uses TLS; give --admin https://%s, and its authority in --command-config",
				req.URL.Host)
		}
	case resp.StatusCode == http.StatusUnauthorized, resp.StatusCode == http.StatusForbidden:
		err = fmt.Errorf(
			"the admin listener %s refuses this client (%s); --command-config needs the node's admin.token, or a certificate that its admin.principals lists",
			req.URL.Host,
			resp.Status,
		)
	}
	if err != nil {
		_ = resp.Body.Close()
		return nil, &ExplainedError{Err: err}
	}
	return resp, nil
}
