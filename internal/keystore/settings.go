package keystore

// Values of ssl.client.auth.
const (
	ClientAuthNone      = "none"
	ClientAuthRequested = "requested"
	ClientAuthRequired  = "required"
)

// Settings holds the ssl.* settings of one listener or client.
type Settings struct {
	KeyStore, TrustStore Source
	ClientAuth           string
	Protocols            []string // TLS versions by their Java names; empty allows all
	CipherSuites         []string // cipher suites by their Java names; empty allows all
	VerifyHost           bool     // check the server's host name when dialing
	PrincipalRules       string
	// Whether a key store that is set at run time may change the certificate's subject or alternative names.
	AllowDNChanges, AllowSANChanges bool
}

// Source is a key store or a trust store: a file, or inline PEM.
type Source struct {
	Location, Password, KeyPassword string
	Key, Certificates               string
}
