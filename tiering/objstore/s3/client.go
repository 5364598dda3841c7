package s3

import (
	"context"
	"errors"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/awschain"
	"strandline/tiering/objstore/s3proto"
)

// newClient creates an SDK client without the features that objstore provides, such as retries.
func newClient(ctx context.Context, session *s3proto.Session) (*s3.Client, error) {
	c := session.Config
	cfg, err := awschain.Load(ctx, session,
		awsconfig.WithRequestChecksumCalculation(aws.RequestChecksumCalculationWhenRequired),
		awsconfig.WithResponseChecksumValidation(aws.ResponseChecksumValidationWhenRequired))
	if err != nil {
		return nil, err
	}
	if cfg.Region == "" {
		return nil, &objstore.Error{
			Bucket:   c.Bucket,
			Endpoint: c.Endpoint,
			Class:    objstore.ErrInvalid,
			Remedy:   "set remote.store.region to the region of the bucket, or remote.store.endpoint for a store other than AWS",
		}
	}
	transport := c.Transport
	if transport == nil {
		// This transport has the CA bundle. The client's timeout is only for credentials.
		transport = cfg.HTTPClient.(*awshttp.BuildableClient).GetTransport()
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) {
		o.HTTPClient = &http.Client{Transport: session.WrapTransport(transport), CheckRedirect: noRedirect}
		o.UsePathStyle = c.PathStyle
		o.DisableS3ExpressSessionAuth = aws.Bool(true)
		if c.Endpoint != "" {
			o.BaseEndpoint = aws.String(c.Endpoint)
			o.APIOptions = append(o.APIOptions, noAcceptEncoding)
		}
	})
	return client, nil
}

// noAcceptEncoding drops a header that the SDK signs and that proxies rewrite,
// which breaks the signature. The transport asks for no compression anyway.
func noAcceptEncoding(stack *middleware.Stack) error {
	_, _ = stack.Finalize.Remove("DisableAcceptEncodingGzip") // fails only if the middleware is absent
	return nil
}

// noRedirect stops the HTTP client from following redirects. S3 redirects when the region is wrong, and a signed
// request would not be valid at the new address.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// errorResponseOf extracts the HTTP response from an SDK error.
func errorResponseOf(err error) (a s3proto.ErrorResponse) {
	var response *smithyhttp.ResponseError
	if errors.As(err, &response) && response.Response != nil {
		a.Status = response.HTTPStatusCode()
		a.Region = response.Response.Header.Get("X-Amz-Bucket-Region")
	}
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		a.Code, a.Message = api.ErrorCode(), api.ErrorMessage()
	}
	return a
}

// wrapError turns an error of the SDK into an *objstore.Error; nil stays nil.
func (s *Store) wrapError(ctx context.Context, op objstore.Verb, key string, err error) error {
	return s.WrapError(ctx, op, key, err, errorResponseOf(err))
}

func nilIfEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
