package objstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// Error classes. Every Store error wraps one of these sentinels; test for them with errors.Is, or use IsRetriable.
var (
	ErrNotFound    = errors.New("no such object")
	ErrExists      = errors.New("the object exists already")
	ErrAccess      = errors.New("access denied")
	ErrArchived    = errors.New("the object is archived and cannot be read until it is restored")
	ErrNoBucket    = errors.New("no such bucket")
	ErrRange       = errors.New("range outside the object")
	ErrInvalidKey  = errors.New("not a valid object key")
	ErrInvalid     = errors.New("the store refused the request as invalid")
	ErrChecksum    = errors.New("checksum does not match")
	ErrThrottled   = errors.New("the store asks to slow down")
	ErrUnavailable = errors.New("the store cannot be reached or failed")
	ErrStalled     = errors.New("no progress within the time allowed")
	ErrConflict    = errors.New("a conflicting request is under way")
	ErrFull        = errors.New("no space left in the store")
	ErrClosed      = errors.New("the store is closed")
	ErrInvalidURL  = errors.New("not a valid store URL")

	// ErrEncryptionKey is also an ErrAccess: the objects are intact, and an operator has to act.
	ErrEncryptionKey = fmt.Errorf("%w: the encryption key is disabled, missing or not permitted", ErrAccess)
	// ErrNoCredentials is also an ErrAccess. The store was not asked.
	ErrNoCredentials = fmt.Errorf(
		"%w: no credentials found, because the role or identity is missing or refused",
		ErrAccess,
	)
	// ErrBadCredentials is also an ErrAccess. The store has refused the sender, whatever the request was for.
	ErrBadCredentials = fmt.Errorf("%w: the store does not accept the credentials", ErrAccess)
)

// Error is a failed operation, with the details that an operator needs.
type Error struct {
	Op       Verb
	Key      string // empty if the operation has no key or several keys
	Endpoint string
	Bucket   string
	// Class is the sentinel error that classifies the failure, such as ErrNotFound.
	Class error
	// Cause is the driver's error, or nil.
	Cause error
	// Remedy is a sentence that says what to do; may be empty.
	Remedy string
}

func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s", e.Op)
	if e.Key != "" {
		fmt.Fprintf(&b, " %q", e.Key)
	}
	if e.Bucket != "" {
		fmt.Fprintf(&b, " in %s", e.Bucket)
	}
	if e.Endpoint != "" {
		fmt.Fprintf(&b, " at %s", e.Endpoint)
	}
	fmt.Fprintf(&b, ": %v", e.Class)
	if e.Cause != nil {
		fmt.Fprintf(&b, " (%v)", e.Cause)
	}
	if e.Remedy != "" {
		fmt.Fprintf(&b, "; %s", e.Remedy)
	}
	return b.String()
}

// Unwrap gives errors.Is both the class and the cause.
func (e *Error) Unwrap() []error {
	if e.Cause == nil {
		return []error{e.Class}
	}
	return []error{e.Class, e.Cause}
}

// IsRetriable reports whether the failed call may succeed later without operator action. It is false if the caller
// cancelled.
func IsRetriable(err error) bool {
	var e *Error
	if !errors.As(err, &e) {
		return false
	}
	switch e.Class {
	case ErrThrottled, ErrUnavailable, ErrStalled, ErrConflict, ErrChecksum, ErrFull:
		return !errors.Is(err, context.Canceled)
	}
	return false
}

// IsRefused reports whether the credentials lack the right to a request, or the store does not support it.
func IsRefused(err error) bool { return errors.Is(err, ErrAccess) || errors.Is(err, ErrInvalid) }

// IsCredentialsFault reports whether the credentials are missing, wrong or expired. That says nothing about an object.
func IsCredentialsFault(err error) bool {
	return errors.Is(err, ErrNoCredentials) || errors.Is(err, ErrBadCredentials)
}

// Remedy returns the operator's remedy for err, or "".
func Remedy(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Remedy
	}
	return ""
}

// ShorterWindowRemedy ends each remedy of ErrFull. Whoever deletes records to make room must learn why none appears.
const ShorterWindowRemedy = "; deleted records can stay there for the recovery window: " +
	"remote.recovery.window.ms=0 frees their space, but then no deletion can be undone"
