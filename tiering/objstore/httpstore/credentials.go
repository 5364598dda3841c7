package httpstore

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"

	"strandline/tiering/objstore"
)

// CredentialsError is a failure to get credentials, as for a role. The store was not asked, so it says nothing about
// any object or bucket.
type CredentialsError struct {
	// Status and Code come from the service that issues the credentials. Both are zero if it gave no answer.
	Status int
	Code   string
	Cause  error
	// IsRenewal is set if this process has got credentials before, so the issuer exists.
	IsRenewal bool
}

func (e CredentialsError) Error() string { return e.Cause.Error() }

func (e CredentialsError) Unwrap() error { return e.Cause }

// IsUnanswered reports whether the issuer was asked, and its answer did not arrive whole.
func (e CredentialsError) IsUnanswered() bool {
	if e.Status != 0 {
		return e.Status/100 == 2
	}
	return errors.As(e.Cause, new(*url.Error)) || errors.Is(e.Cause, context.DeadlineExceeded)
}

// IssuerFails is the diagnosis for a passing failure of the service that issues credentials.
var IssuerFails = Diagnosis{
	Class:  objstore.ErrUnavailable,
	Remedy: "the store was not asked, because the service that issues this machine's credentials has failed",
}

// StatusRecorder remembers the status of the last response, for a library whose errors have it only in their text.
type StatusRecorder struct {
	Next   http.RoundTripper
	status atomic.Int32
}

// RoundTrip implements http.RoundTripper.
func (s *StatusRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	s.status.Store(0)
	resp, err := s.Next.RoundTrip(r)
	if err == nil {
		s.status.Store(int32(resp.StatusCode))
	}
	return resp, err
}

// Status returns the status of the last request, or 0 if it got no response.
func (s *StatusRecorder) Status() int { return int(s.status.Load()) }
