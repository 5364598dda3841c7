package sso

import (
	"errors"
	"net/http"
	"time"

	"strandline/metadata/config"
)

const (
	// providerTimeout bounds all calls of one step. It includes the lookup, in which each silent name server takes 5 s.
	providerTimeout = 15 * time.Second
	answerBytesMax  = 1 << 20
)

var errInTheClear = errors.New("the provider names an address without HTTPS")

// newHTTPClient returns a client that follows no redirect, which could take the secret to another host.
func newHTTPClient() *http.Client {
	return &http.Client{
		Transport:     guardedTransport{&http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}},
		Timeout:       providerTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// guardedTransport sends nothing over the network in the clear, and bounds the size of answers.
type guardedTransport struct{ next http.RoundTripper }

func (g guardedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !config.IsHTTPSOrLoopback(r.URL) {
		return nil, errInTheClear
	}
	resp, err := g.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, answerBytesMax)
	return resp, nil
}
