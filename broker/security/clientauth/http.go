package clientauth

import (
	"context"
	"encoding/base64"
	"strings"

	"strandline/broker/security/mskiam"
	"strandline/metadata/config"
)

// HTTPAuthorization returns the client's login as the value of an Authorization header, or "" if HTTP cannot carry it.
func (c Config) HTTPAuthorization(ctx context.Context) (string, error) {
	switch {
	case c.Mechanism == nil || c.Mechanism.Name() == mskiam.Mechanism:
		return "", nil
	case c.Mechanism.Name() != config.OAuthBearer:
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(c.user+":"+c.password)), nil
	}
	// The first message of OAUTHBEARER holds that very value (RFC 7628).
	_, message, err := c.Mechanism.Authenticate(ctx, "")
	_, rest, _ := strings.Cut(string(message), "\x01auth=")
	value, _, _ := strings.Cut(rest, "\x01")
	return value, err
}
