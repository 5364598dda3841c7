package mskiam

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/twmb/franz-go/pkg/sasl"
	franzaws "github.com/twmb/franz-go/pkg/sasl/aws"

	"strandline/internal/jaas"
	"strandline/metadata/config"
)

// Mechanism is the value of sasl.mechanism.
const Mechanism = "AWS_MSK_IAM"

// Login is a sasl.Mechanism. It is safe for concurrent use.
type Login struct {
	credentials *aws.CredentialsCache
	allowed     *config.MirrorIAM
	worked      atomic.Bool // there have been credentials
}

// TemporaryError is a lack of credentials that may pass: their renewal failed, or the caller stopped waiting.
type TemporaryError struct{ error }

// New returns the login that an IAMLoginModule describes, without I/O. allowed limits the login of
// a mirror. It is nil in a command, which acts with its own user's identity.
func New(m jaas.Module, allowed *config.MirrorIAM) (*Login, error) {
	o, err := parseOptions(m)
	if err == nil && allowed != nil {
		o, err = o.limitedTo(*allowed)
	}
	if err != nil {
		return nil, err
	}
	return &Login{credentials: o.cachedCredentials(o.fetch), allowed: allowed}, nil
}

// Name returns Mechanism.
func (*Login) Name() string { return Mechanism }

// Authenticate signs a login for the broker at address. The signature is valid at that host only.
func (l *Login) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	if !l.mayUse(host) {
		return nil, nil, notListedError(config.MirrorIAMHostsKey, host)
	}
	keys, err := l.currentCredentials(ctx)
	if err != nil {
		return nil, nil, err
	}
	signer := franzaws.Auth{
		AccessKey:    keys.AccessKeyID,
		SecretKey:    keys.SecretAccessKey,
		SessionToken: keys.SessionToken,
		UserAgent:    "strandline",
	}
	session, message, err := signer.AsManagedStreamingIAMMechanism().Authenticate(ctx, address)
	if err != nil { // only the region can be missing
		return nil, nil, fmt.Errorf("%w; use the address that MSK gives, or set AWS_REGION for the process that logs in",
			err)
	}
	return session, message, nil
}

// mayUse never matches an IPv6 address against a pattern. Its zone could spell the rest of any name, as in
// ::1%b.shop.example.
func (l *Login) mayUse(host string) bool {
	switch {
	case l.allowed == nil:
		return true
	case strings.Contains(host, ":"):
		return slices.ContainsFunc(l.allowed.Hosts, func(listed string) bool { return strings.EqualFold(listed, host) })
	}
	return l.allowed.AllowsHost(host)
}

func (l *Login) currentCredentials(ctx context.Context) (aws.Credentials, error) {
	keys, err := l.credentials.Retrieve(ctx)
	if err == nil {
		l.worked.Store(true)
		return keys, nil
	}
	failure, ok := errors.AsType[fetchError](err)
	switch {
	case !ok: // ctx has ended, and the fetch goes on for the next caller
		return keys, TemporaryError{
			errors.New("no AWS credentials arrived in time; check that STS and the instance metadata can be reached"),
		}
	case l.worked.Load():
		return keys, TemporaryError{failure}
	}
	return keys, failure
}

// Secrets returns the parts of a login's message that must not be shown, should a broker quote them.
func Secrets(message []byte) (secrets []string) {
	var fields map[string]string
	_ = json.Unmarshal(message, &fields) // Authenticate made it
	for _, name := range []string{"x-amz-signature", "x-amz-security-token"} {
		if value := fields[name]; value != "" {
			secrets = append(secrets, value, url.QueryEscape(value))
		}
	}
	return secrets
}

// IsThrottled reports whether MSK refused a login only because too many arrived in that second.
// It gives this the error code of a wrong login, so only the words of its reason tell them apart.
func IsThrottled(reason string) bool { return strings.Contains(reason, "Too many connects") }

// Region returns the region that a login's message is signed for, or "" if there is no message.
func Region(message []byte) string {
	var fields map[string]string
	_ = json.Unmarshal(message, &fields) // Authenticate made it

	scope := strings.Split(fields["x-amz-credential"], "/") // key, date, region, service, terminator
	if len(scope) < 5 {
		return ""
	}
	return scope[len(scope)-3]
}
