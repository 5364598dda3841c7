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
	Protocols            []string // Java's names; empty: all
	CipherSuites         []string // likewise
	VerifyHost           bool     // when dialing
	PrincipalRules       string
	// What a key store that is set at run time may change.
	AllowDNChanges, AllowSANChanges bool
}

// Source is a key store or a trust store: a file, or inline PEM.
type Source struct {
	Location, Password, KeyPassword string
	Key, Certificates               string
}
