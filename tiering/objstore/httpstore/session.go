package httpstore

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"strandline/metadata/config"
	"strandline/tiering/objstore"
)

// Protocol is what a Session needs to know about its driver.
type Protocol struct {
	Scheme string
	// Cloud names the store in messages if no endpoint is configured.
	Cloud string
	// CAVariables names the environment variables in which the driver looks for a private CA. The file of the first
	// that is set is read again while the session lasts.
	CAVariables []string
	// Checksums lists the valid values of Config.Checksum, besides auto.
	Checksums []string
	// CheckResponse sees each response before the client library does. An error fails the request.
	CheckResponse func(*http.Request, *http.Response) error
}

// Session holds a bucket's settings and the state of its connections. It is embedded in the driver's Store.
type Session struct {
	Config   Config
	protocol Protocol
	location objstore.Location
	caFile   string // empty if none of the protocol's variables is set
	// idle closes the transport's idle connections. It may be nil.
	idle   func()
	closed atomic.Bool
	// answered is set after the first HTTP response, which proves that the endpoint's scheme (http or https) is correct.
	answered atomic.Bool
}

// NewSession checks the settings. Nothing is sent.
func NewSession(cfg Config, protocol Protocol) (*Session, error) {
	cfg, err := cfg.normalise(protocol)
	if err != nil {
		endpoint := config.RedactURL(cfg.Endpoint)
		return nil, &objstore.Error{Bucket: cfg.Bucket, Endpoint: endpoint, Class: objstore.ErrInvalid, Cause: err}
	}
	s := &Session{
		Config:   cfg,
		protocol: protocol,
		caFile:   caFile(protocol.CAVariables),
		location: objstore.Location{Scheme: protocol.Scheme, Bucket: cfg.Bucket, Prefix: cfg.Prefix},
	}
	if u, err := url.Parse(cfg.Endpoint); err == nil {
		s.location.Endpoint = u.Host
	}
	return s, nil
}

// UsesPlainHTTP reports whether requests travel without TLS.
func (s *Session) UsesPlainHTTP() bool { return strings.HasPrefix(s.Config.Endpoint, "http://") }

// Check returns an error if the session is closed, ctx is done, or a key is invalid.
func (s *Session) Check(ctx context.Context, op objstore.Verb, keys ...string) error {
	if s.closed.Load() {
		return s.NewError(op, "", objstore.ErrClosed, nil)
	}
	if ctx.Err() != nil {
		return s.NewError(op, "", objstore.ErrUnavailable, context.Cause(ctx))
	}
	for _, key := range keys {
		if err := objstore.ValidateKey(key); err != nil {
			return s.NewError(op, key, objstore.ErrInvalidKey, err)
		}
	}
	return nil
}

// CheckPartCount refuses an upload of more parts than S3 takes.
func (s *Session) CheckPartCount(key string, size int64) error {
	if size <= s.Config.PartBytes*maxParts {
		return nil
	}
	return s.invalidRequestError(objstore.VerbBegin, key, "raise remote.store.part.size.bytes",
		fmt.Errorf("%d bytes in parts of %d are over %d parts", size, s.Config.PartBytes, maxParts))
}

// RangeHeader is the header for n bytes from off; "" for all of an object.
func (s *Session) RangeHeader(key string, off, n int64) (string, error) {
	switch {
	case off < 0 || n == 0:
		return "", s.NewError(objstore.VerbGet, key, objstore.ErrRange, fmt.Errorf("%d bytes at %d", n, off))
	case n > 0:
		return fmt.Sprintf("bytes=%d-%d", off, off+n-1), nil
	case off > 0:
		return fmt.Sprintf("bytes=%d-", off), nil
	}
	return "", nil
}

// CheckRange compares the Content-Range of an answer with the requested range: a
// store or proxy that ignores ranges would hand out other bytes.
func (s *Session) CheckRange(key, requestedRange string, off int64, contentRange string) error {
	if requestedRange == "" || strings.HasPrefix(contentRange, fmt.Sprintf("bytes %d-", off)) {
		return nil
	}
	return s.NewError(objstore.VerbGet, key, objstore.ErrUnavailable,
		fmt.Errorf("asked for range %q, the answer has %q", requestedRange, contentRange))
}

// Location implements objstore.Store.
func (s *Session) Location() objstore.Location { return s.location }

// PartBytes implements objstore.PartUploader.
func (s *Session) PartBytes() int64 { return s.Config.PartBytes }

// Close implements objstore.Store.
func (s *Session) Close() error {
	if !s.closed.Swap(true) && s.idle != nil {
		s.idle()
	}
	return nil
}

// StorageClass returns the storage class for an upload, or "" to use the bucket's default class.
func (s *Session) StorageClass(o objstore.PutOptions) string {
	if !o.ConfiguredClass {
		return ""
	}
	return s.Config.StorageClass
}

// ContentType is the MIME type of an upload.
func ContentType(o objstore.PutOptions) string {
	if o.ContentType == "" {
		return "application/octet-stream"
	}
	return o.ContentType
}
