package azure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/service"

	"strandline/tiering/objstore/httpstore"
)

// Credentials creates the source of access tokens. It is called only if no account key is configured.
type Credentials func() (azcore.TokenCredential, error)

// DefaultCredentials returns Azure's default chain of credentials. Its first use may contact the metadata service.
func DefaultCredentials() (azcore.TokenCredential, error) {
	return azidentity.NewDefaultAzureCredential(nil)
}

// NoCredentials is for a store that is opened only to check its settings.
func NoCredentials() (azcore.TokenCredential, error) { return nil, nil }

// newClient creates an SDK client that does not retry, because objstore.Guard does.
func newClient(session *httpstore.Session, account string, credentials Credentials) (*service.Client, error) {
	c := session.Config
	accountURL := cmp.Or(c.Endpoint, "https://"+account+".blob.core.windows.net") + "/"
	if c.Endpoint != "" && c.PathStyle {
		accountURL += account
	}
	options := &service.ClientOptions{ClientOptions: policy.ClientOptions{
		Transport:       session.NewHTTPClient(),
		Retry:           policy.RetryOptions{MaxRetries: -1},
		PerCallPolicies: []policy.Policy{startFromPolicy{}},
	}}
	switch {
	case c.AccessKeyID == account:
		key, err := service.NewSharedKeyCredential(account, c.SecretAccessKey)
		if err != nil {
			return nil, fmt.Errorf("remote.store.secret.access.key must be the account's key, in base64: %w", err)
		}
		return service.NewClientWithSharedKeyCredential(accountURL, key, options)
	case c.AccessKeyID != "":
		return nil, fmt.Errorf(
			"remote.store.access.key.id must be the account's name, %s; remove it and its secret to use an identity", account)
	case session.UsesPlainHTTP():
		return nil, fmt.Errorf(
			"an http:// endpoint needs the account's key; set remote.store.access.key.id=%s and remote.store.secret.access.key",
			account,
		)
	}
	credential, err := credentials()
	if err != nil {
		return nil, err
	}
	return service.NewClient(accountURL, errorMarkingCredential{credential}, options)
}

var errNoToken = errors.New("no access token")

// errorMarkingCredential wraps its errors in errNoToken, to distinguish them from failures of the store.
type errorMarkingCredential struct{ azcore.TokenCredential }

func (c errorMarkingCredential) GetToken(
	ctx context.Context, o policy.TokenRequestOptions,
) (azcore.AccessToken, error) {
	token, err := c.TokenCredential.GetToken(ctx, o)
	if err != nil {
		err = fmt.Errorf("%w: %w", errNoToken, err)
	}
	return token, err
}

type startFromContextKey struct{}

// startFromPolicy adds the startFrom parameter to a listing. azblob 1.8.0 has an option for it, but does not send it.
type startFromPolicy struct{}

func (startFromPolicy) Do(r *policy.Request) (*http.Response, error) {
	if key, _ := r.Raw().Context().Value(startFromContextKey{}).(string); key != "" {
		r.Raw().URL.RawQuery += "&startFrom=" + strings.ReplaceAll(url.QueryEscape(key), "+", "%20")
	}
	return r.Next()
}

// valueOf returns the value of an optional field of the SDK, or the zero value.
func valueOf[T any](field *T) (value T) {
	if field != nil {
		value = *field
	}
	return value
}
