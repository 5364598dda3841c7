package httpstore

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

const (
	// RenewalLead is how long before their expiry credentials are renewed.
	RenewalLead = 5 * time.Minute
	// expiryMargin is how long before their expiry credentials are last used. A request needs time to reach the store,
	// whose clock may also be ahead.
	expiryMargin = time.Minute
	// renewalPause is the time between two attempts to renew credentials that still work.
	renewalPause = 5 * time.Second
	// IssuerTimeout bounds each HTTP request for credentials. Only one runs at a time, so one that hung would block all.
	IssuerTimeout = 20 * time.Second
)

// Renewer keeps credentials that expire, and renews them in the background while they still work. So a slow or failed
// renewal neither delays nor fails a request. Its zero value is ready.
type Renewer[T comparable] struct {
	fetches singleflight.Group

	mu      sync.Mutex
	current lease[T]
	hadAny  bool
	// refreshAt is the earliest time of the next Refresh.
	refreshAt time.Time
}

// A Fetcher asks an issuer for credentials. Those with a zero expiry last for ever. It must end by itself.
type Fetcher[T any] func() (credentials T, expiry time.Time, _ error)

// lease holds credentials with their times. Its zero value has ended.
type lease[T any] struct {
	credentials    T
	permanent      bool
	renewAt, endAt time.Time
}

// newLease shortens the lead and the margin for credentials with a short life, which would otherwise never be used
// twice.
func newLease[T any](credentials T, expiry, now time.Time) lease[T] {
	life := max(expiry.Sub(now), 0)
	expiry = expiry.Round(0) // the monotonic clock stops while a machine is suspended
	return lease[T]{
		credentials: credentials,
		permanent:   expiry.IsZero(),
		renewAt:     expiry.Add(-min(RenewalLead, life/2)),
		endAt:       expiry.Add(-min(expiryMargin, life/4)),
	}
}

func (l lease[T]) works(now time.Time) bool { return l.permanent || now.Before(l.endAt) }

func (l lease[T]) isFresh(now time.Time) bool {
	return l.permanent || (l.works(now) && now.Before(l.renewAt))
}

// Get returns credentials, and whether it had them before the call. It waits for fetch only if it has none that work.
func (r *Renewer[T]) Get(ctx context.Context, fetch Fetcher[T]) (credentials T, cached bool, _ error) {
	now := time.Now()
	r.mu.Lock()
	current := r.current
	if !current.isFresh(now) {
		r.current.renewAt = now.Add(renewalPause)
	}
	r.mu.Unlock()
	if current.isFresh(now) {
		return current.credentials, true, nil
	}
	fetched := r.fetches.DoChan("", func() (any, error) { return r.renew(fetch) })
	if current.works(now) {
		return current.credentials, true, nil
	}
	select {
	case result := <-fetched:
		credentials, _ = result.Val.(T)
		return credentials, false, result.Err
	case <-ctx.Done():
		return credentials, false, context.Cause(ctx)
	}
}

func (r *Renewer[T]) renew(fetch Fetcher[T]) (T, error) {
	credentials, expiry, err := fetch()
	r.mu.Lock()
	defer r.mu.Unlock()
	if failure, ok := errors.AsType[CredentialsError](err); ok {
		failure.IsRenewal = r.hadAny
		return credentials, failure
	}
	if err == nil {
		r.current = newLease(credentials, expiry, time.Now())
		r.hadAny = true
	}
	return credentials, err
}

// Refresh renews the credentials in the background, unless it did so within renewalPause. The present ones stay until
// new ones have arrived, because a store that denies one request may allow others.
func (r *Renewer[T]) Refresh(fetch Fetcher[T]) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Before(r.refreshAt) {
		return
	}
	r.refreshAt = now.Add(renewalPause)
	r.fetches.DoChan("", func() (any, error) { return r.renew(fetch) })
}

// Discard forgets credentials that the store has rejected, unless newer ones have replaced them.
func (r *Renewer[T]) Discard(rejected T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current.credentials == rejected {
		r.current = lease[T]{}
	}
}
