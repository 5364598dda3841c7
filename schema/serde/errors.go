package serde

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/twmb/franz-go/pkg/sr"
)

// UnavailableError reports that the registry did not answer, failed, or denied authentication or read access.
type UnavailableError struct {
	Status int // the HTTP status, or 0 without a response
	Err    error
}

func (e *UnavailableError) Error() string { return e.Err.Error() }

func (e *UnavailableError) Unwrap() error { return e.Err }

func newUnavailableError(err error) error {
	down := &UnavailableError{Err: Explain(err)}
	if answer, ok := errors.AsType[*sr.ResponseError](err); ok {
		down.Status = answer.StatusCode
	}
	return down
}

// NotFound reports whether a registry says that it lacks a subject, a version, a schema or a
// setting. A 404 without such a code comes from a wrong URL or a proxy.
func NotFound(err error) bool {
	answer, ok := errors.AsType[*sr.ResponseError](err)
	return ok && answer.ErrorCode/100 == http.StatusNotFound
}

// Explain turns an error from the registry client into a short, human-readable one.
func Explain(err error) error {
	if errors.As(err, new(*UnavailableError)) {
		return err // the error is already readable
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err
	}
	answer, ok := errors.AsType[*sr.ResponseError](err)
	switch {
	case !ok:
		return err
	case answer.StatusCode == http.StatusUnauthorized:
		return errors.New(
			"the schema registry refuses the login; check basic.auth.user.info or bearer.auth.* in --command-config")
	case answer.ErrorCode == 0 || answer.ErrorCode == http.StatusNotFound:
		return fmt.Errorf("%s answers %d %s; check that it is a schema registry",
			answer.URL, answer.StatusCode, http.StatusText(answer.StatusCode))
	}
	return fmt.Errorf("the schema registry answers: %w (error %d)", answer, answer.ErrorCode)
}
