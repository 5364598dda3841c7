package minio

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"strandline/tiering/objstore/httpstore"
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
	role     credentials.IAM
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
	value, err := p.keys.RetrieveWithCredContext(cc)
	p.usesRole = err != nil || value.SignerType.IsAnonymous()
	var failure *httpstore.CredentialsError
	if p.usesRole {
		value, failure = p.retrieveRole(cc)
	}
	if failure != nil && failure.Status != 0 && failure.Status != http.StatusNotFound {
		return value, *failure
	}
	p.missing.Store(failure)
	if failure != nil {
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	}
	return value, nil
}

func (p *keysOrRole) retrieveRole(cc *credentials.CredContext) (credentials.Value, *httpstore.CredentialsError) {
	endpoint, err := roleEndpoint()
	if err != nil {
		return credentials.Value{}, &httpstore.CredentialsError{Cause: err}
	}
	recorder := &httpstore.StatusRecorder{Next: cc.Client.Transport}
	p.role.Endpoint = endpoint
	p.role.Client = &http.Client{Transport: recorder}
	value, err := p.role.RetrieveWithCredContext(cc)
	if err != nil {
		answer, _ := errors.AsType[credentials.ErrorResponse](err)
		return value, &httpstore.CredentialsError{Status: recorder.Status(), Code: answer.STSError.Code, Cause: err}
	}
	return value, nil
}

// IsExpired implements credentials.Provider.
func (p *keysOrRole) IsExpired() bool {
	if p.usesRole {
		return p.role.IsExpired()
	}
	return p.keys.IsExpired()
}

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
