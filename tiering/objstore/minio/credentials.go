package minio

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/s3proto"
)

func credentialsOf(c httpstore.Config, missing *missingRole) *credentials.Credentials {
	if c.AccessKeyID != "" {
		return credentials.NewStaticV4(c.AccessKeyID, c.SecretAccessKey, c.SessionToken)
	}
	keys := []credentials.Provider{&credentials.EnvAWS{}, &credentials.EnvMinio{}, &credentials.FileAWSCredentials{}}
	return credentials.New(&keysOrRole{keys: credentials.Chain{Providers: keys}, missing: missing})
}

// missingRole holds the reason why requests go unsigned, or nil.
type missingRole struct {
	atomic.Pointer[httpstore.CredentialsError]
}

// keysOrRole takes keys from the environment or a file, or else those of the machine's role. minio-go's own chain
// would drop the role's error. credentials.Credentials serializes the calls.
type keysOrRole struct {
	keys     credentials.Chain
	role     httpstore.Renewer[credentials.Value]
	usesRole bool
	missing  *missingRole
}

// Retrieve implements credentials.Provider.
func (p *keysOrRole) Retrieve() (credentials.Value, error) {
	return p.RetrieveWithCredContext(&credentials.CredContext{Client: &http.Client{Transport: http.DefaultTransport}})
}

// RetrieveWithCredContext implements credentials.Provider. A machine without a role sends its requests unsigned, which
// an open bucket accepts. Any other failure is an httpstore.CredentialsError.
func (p *keysOrRole) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	if !p.usesRole || !p.role.IsFresh() {
		value, err := p.keys.RetrieveWithCredContext(cc)
		p.usesRole = err != nil || value.SignerType.IsAnonymous()
		if !p.usesRole {
			p.missing.Store(nil)
			return value, nil
		}
	}
	value, _, err := p.role.Get(cmp.Or(cc.Context, context.Background()), func() (credentials.Value, time.Time, error) {
		value, err := fetchRole(cc.Client.Transport)
		return value, value.Expiration, err
	})
	if failure, ok := errors.AsType[httpstore.CredentialsError](err); ok && hasNoRole(failure) {
		p.missing.Store(&failure)
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	}
	if err == nil {
		p.missing.Store(nil)
	}
	return value, err
}

func hasNoRole(failure httpstore.CredentialsError) bool {
	return (failure.Status == 0 || failure.Status == http.StatusNotFound) && !s3proto.IsIssuerFault(failure)
}

// fetchRole fails with an httpstore.CredentialsError.
func fetchRole(transport http.RoundTripper) (credentials.Value, error) {
	endpoint, err := roleEndpoint()
	if err != nil {
		return credentials.Value{}, httpstore.CredentialsError{Cause: err}
	}
	recorder := &httpstore.StatusRecorder{Next: transport}
	role := credentials.IAM{
		Endpoint: endpoint,
		Client:   &http.Client{Transport: recorder, Timeout: httpstore.IssuerTimeout},
	}
	value, err := role.RetrieveWithCredContext(&credentials.CredContext{Client: role.Client})
	if err != nil {
		answer, _ := errors.AsType[credentials.ErrorResponse](err)
		return value, httpstore.CredentialsError{Status: recorder.Status(), Code: answer.STSError.Code, Cause: err}
	}
	return value, nil
}

// IsExpired implements credentials.Provider. Each request takes a role's keys from the Renewer, which may have new ones.
func (p *keysOrRole) IsExpired() bool { return p.usesRole || p.keys.IsExpired() }

// roleEndpoint returns where the environment sends requests for a role, as the AWS SDK reads it. "" leaves the choice
// to minio-go, which knows only the variables of containers.
func roleEndpoint() (string, error) {
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return os.Getenv("AWS_ENDPOINT_URL_STS"), nil
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "", os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		return "", nil
	case strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return "", errors.New("AWS_EC2_METADATA_DISABLED forbids asking for the instance's role")
	}
	return strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/"), nil
}
