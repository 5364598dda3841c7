package minio

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	miniogo "github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/awschain"
	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/s3proto"
)

// awsEndpoint is the default endpoint. The client discovers the bucket's region by itself.
const awsEndpoint = "https://s3.amazonaws.com"

// newClient creates a minio-go client without the features that objstore provides, such as retries.
func newClient(session *s3proto.Session, keys *credentials.Credentials) (*miniogo.Core, error) {
	c := session.Config
	endpoint := c.Endpoint
	if endpoint == "" {
		endpoint = awsEndpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil {
		return nil, err
	}
	transport := c.Transport
	if transport == nil {
		t := http.DefaultTransport.(*http.Transport).Clone()
		httpstore.ConfigureTransport(t)
		if t.TLSClientConfig.RootCAs, err = caBundle(); err != nil {
			return nil, err
		}
		transport = t
	}
	lookup := miniogo.BucketLookupDNS
	if c.PathStyle {
		lookup = miniogo.BucketLookupPath
	}
	client, err := miniogo.NewCore(u.Host, &miniogo.Options{
		Creds:        keys,
		Secure:       u.Scheme == "https",
		Transport:    session.WrapTransport(transport),
		Region:       c.Region,
		BucketLookup: lookup,
		MaxRetries:   1,
	})
	return client, err
}

// caBundle returns the system's root CAs plus AWS_CA_BUNDLE. Nil means the system's roots alone.
func caBundle() (*x509.CertPool, error) {
	pem, err := awschain.ReadCABundle()
	if pem == nil {
		return nil, err
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	pool.AppendCertsFromPEM(pem)
	return pool, nil
}

// errorResponseOf extracts the store's response from a minio-go error.
func errorResponseOf(err error) s3proto.ErrorResponse {
	var e miniogo.ErrorResponse
	if !errors.As(err, &e) {
		return s3proto.ErrorResponse{}
	}
	return s3proto.ErrorResponse{Status: e.StatusCode, Code: e.Code, Message: e.Message, Region: e.Region}
}

// withErrorCode adds the HTTP status and S3 error code to a minio-go error, whose message omits them.
func withErrorCode(err error) error {
	if a := errorResponseOf(err); a.Code != "" {
		return fmt.Errorf("%d %s: %w", a.Status, a.Code, err)
	}
	return err
}

// wrapError turns an error of minio-go into an *objstore.Error; nil stays nil.
func (s *Store) wrapError(ctx context.Context, op objstore.Verb, key string, err error) error {
	if err == nil {
		return nil
	}
	return s.WrapError(ctx, op, key, withErrorCode(err), errorResponseOf(err))
}
