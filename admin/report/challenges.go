package report

// The values of WWW-Authenticate with which an admin listener offers to take a Kafka login.
const (
	PasswordChallenge = `Basic realm="Kafka login", charset="UTF-8"`
	OAuthChallenge    = `Bearer realm="Kafka login"`
)
