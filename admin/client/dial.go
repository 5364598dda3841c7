package client

import (
	"context"
	"io"
	"net"
	"time"

	"strandline/broker/security/clientauth"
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

// SASLMechanism returns the mechanism of the command's login, or "".
func (fl *Flags) SASLMechanism() string {
	if fl.security.Mechanism == nil {
		return ""
	}
	return fl.security.Mechanism.Name()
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
