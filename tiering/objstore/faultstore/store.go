package faultstore

import (
	"context"
	"errors"
	"io"
	"iter"
	"math/rand/v2"
	"path"
	"sync"
	"time"

	"strandline/tiering/objstore"
)

// ErrInjected is the cause of injected errors, for use with errors.Is.
var ErrInjected = errors.New("injected")

// Rule describes a fault and the calls that it applies to.
type Rule struct {
	// Verb to match; empty: all.
	Verb objstore.Verb
	// Key is a path.Match pattern, except that a trailing * also matches slashes. An empty Key matches everything. Delete
	// matches if any of its keys does, and List matches by its prefix.
	Key string
	// From and Count limit the fault to the matching calls numbered [From, From+Count), starting at 0. Count 0 means no
	// upper limit.
	From, Count int
	// Probability, if above 0, is the chance that a matching call gets the fault.
	Probability float64
	// Class is the class of the error (objstore.ErrThrottled is S3's 503
	// SlowDown). Nil: no error.
	Class error
	// AfterEffect performs the call and then returns the error, simulating a lost response.
	AfterEffect bool
	// Delay is waited before the call or its fault, unless the context ends first.
	Delay time.Duration
	// Hang blocks the call until its context is done, and then fails it.
	Hang bool
	// CutBody, if above 0, truncates the body of a Get after this many bytes.
	CutBody int64
	// Flip inverts the first byte of a body of Get.
	Flip bool
}

// rule is a Rule with counts of the calls that it has matched and failed.
type rule struct {
	Rule
	matched, injected int
}

// Store wraps another object store and injects faults into its calls.
type Store struct {
	inner objstore.Store

	mu    sync.Mutex
	rng   *rand.Rand
	rules []*rule
	down  error
	calls map[objstore.Verb]int
}

// New wraps a store; seed is for Rule.Probability. Closing it closes inner.
func New(inner objstore.Store, seed uint64) *Store {
	return &Store{inner: inner, rng: rand.New(rand.NewPCG(seed, 0)), calls: map[objstore.Verb]int{}}
}

// Add adds a rule. The returned function reports how many faults the rule has injected.
func (s *Store) Add(r Rule) (injected func() int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	added := &rule{Rule: r}
	s.rules = append(s.rules, added)
	return func() int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return added.injected
	}
}

// Clear removes all rules and ends an outage.
func (s *Store) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rules, s.down = nil, nil
}

// SetOutage makes every call fail until it is called with false.
func (s *Store) SetOutage(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = nil
	if on {
		s.down = objstore.ErrUnavailable
	}
}

// Calls is how often a verb was called, injected failures included.
func (s *Store) Calls(v objstore.Verb) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls[v]
}

// AllCalls is how often any verb was called.
func (s *Store) AllCalls() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, calls := range s.calls {
		n += calls
	}
	return n
}

// matchRule counts a call and returns the first rule that applies.
func (s *Store) matchRule(verb objstore.Verb, keys ...string) *Rule {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls[verb]++
	if s.down != nil {
		return &Rule{Class: s.down}
	}
	var chosen *Rule
	for _, r := range s.rules {
		if (r.Verb != "" && r.Verb != verb) || !matches(r.Key, keys) {
			continue
		}
		i := r.matched
		r.matched++
		exhausted := r.Count > 0 && i >= r.From+r.Count
		if chosen != nil || i < r.From || exhausted {
			continue
		}
		if r.Probability > 0 && s.rng.Float64() >= r.Probability {
			continue
		}
		r.injected++
		chosen = &r.Rule
	}
	return chosen
}

func matches(pattern string, keys []string) bool {
	if pattern == "" {
		return true
	}
	for _, key := range keys {
		if n := len(pattern) - 1; pattern[n] == '*' && len(key) >= n && key[:n] == pattern[:n] {
			return true
		}
		if ok, err := path.Match(pattern, key); err == nil && ok {
			return true
		}
		if ok, err := path.Match(pattern, path.Base(key)); err == nil && ok {
			return true
		}
	}
	return false
}

func (s *Store) injectedError(op objstore.Verb, key string, class error, cause error) error {
	loc := s.inner.Location()
	return &objstore.Error{Op: op, Key: key, Endpoint: loc.Endpoint, Bucket: loc.Bucket, Class: class, Cause: cause}
}

// injectBefore applies r's delay, hang or error before a store call. If it returns an error, the call must be skipped.
func (s *Store) injectBefore(ctx context.Context, r *Rule, op objstore.Verb, key string) error {
	if r == nil {
		return nil
	}
	if r.Delay > 0 {
		t := time.NewTimer(r.Delay)
		defer t.Stop()
		select {
		case <-t.C:
		case <-ctx.Done():
			return s.injectedError(op, key, objstore.ErrUnavailable, context.Cause(ctx))
		}
	}
	if r.Hang {
		<-ctx.Done()
		return s.injectedError(op, key, objstore.ErrUnavailable, context.Cause(ctx))
	}
	if r.Class != nil && !r.AfterEffect {
		return s.injectedError(op, key, r.Class, ErrInjected)
	}
	return nil
}

// injectAfter returns an injected error if the store call succeeded and r.AfterEffect is set. Otherwise it returns err.
func (s *Store) injectAfter(r *Rule, op objstore.Verb, key string, err error) error {
	if r != nil && r.Class != nil && r.AfterEffect && err == nil {
		return s.injectedError(op, key, r.Class, ErrInjected)
	}
	return err
}

// callWithFaults calls fn, injecting the fault of the first matching rule.
func (s *Store) callWithFaults(
	ctx context.Context, op objstore.Verb, key string, fn func() error, keys ...string,
) error {
	r := s.matchRule(op, append(keys, key)...)
	if err := s.injectBefore(ctx, r, op, key); err != nil {
		return err
	}
	return s.injectAfter(r, op, key, fn())
}

// Put implements objstore.Store.
func (s *Store) Put(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (info objstore.Info, err error) {
	err = s.callWithFaults(ctx, objstore.VerbPut, key, func() error {
		info, err = s.inner.Put(ctx, key, body, o)
		return err
	})
	return info, err
}

// Get implements objstore.Store.
func (s *Store) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	r := s.matchRule(objstore.VerbGet, key)
	if err := s.injectBefore(ctx, r, objstore.VerbGet, key); err != nil {
		return nil, err
	}
	body, err := s.inner.Get(ctx, key, off, n)
	if err := s.injectAfter(r, objstore.VerbGet, key, err); err != nil {
		if body != nil {
			_ = body.Close()
		}
		return nil, err
	}
	switch {
	case r == nil:
	case r.CutBody > 0:
		return &truncatedBody{ReadCloser: body, s: s, key: key, left: r.CutBody}, nil
	case r.Flip:
		return &flippedBody{ReadCloser: body}, nil
	}
	return body, nil
}

// flippedBody is a response body whose first byte is inverted, to simulate corruption.
type flippedBody struct {
	io.ReadCloser
	begun bool
}

func (f *flippedBody) Read(p []byte) (int, error) {
	n, err := f.ReadCloser.Read(p)
	if n > 0 && !f.begun {
		f.begun = true
		p[0] = ^p[0]
	}
	return n, err
}

// truncatedBody is a response body that fails after a set number of bytes.
type truncatedBody struct {
	io.ReadCloser
	s    *Store
	key  string
	left int64
}

func (t *truncatedBody) Read(p []byte) (int, error) {
	if t.left == 0 {
		return 0, t.s.injectedError(objstore.VerbGet, t.key, objstore.ErrUnavailable,
			errors.Join(ErrInjected, io.ErrUnexpectedEOF))
	}
	if int64(len(p)) > t.left {
		p = p[:t.left]
	}
	n, err := t.ReadCloser.Read(p)
	t.left -= int64(n)
	return n, err
}

// Head implements objstore.Store.
func (s *Store) Head(ctx context.Context, key string) (info objstore.Info, err error) {
	err = s.callWithFaults(ctx, objstore.VerbHead, key, func() error {
		info, err = s.inner.Head(ctx, key)
		return err
	})
	return info, err
}

// Delete implements objstore.Store.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	return s.callWithFaults(ctx, objstore.VerbDelete, "", func() error { return s.inner.Delete(ctx, keys...) }, keys...)
}

// List implements objstore.Store. AfterEffect fails at the end of the listing.
func (s *Store) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		r := s.matchRule(objstore.VerbList, prefix)
		if err := s.injectBefore(ctx, r, objstore.VerbList, prefix); err != nil {
			yield(objstore.Info{}, err)
			return
		}
		for info, err := range s.inner.List(ctx, prefix, after) {
			if !yield(info, err) || err != nil {
				return
			}
		}
		if err := s.injectAfter(r, objstore.VerbList, prefix, nil); err != nil {
			yield(objstore.Info{}, err)
		}
	}
}

// Location implements objstore.Store.
func (s *Store) Location() objstore.Location { return s.inner.Location() }

// Close implements objstore.Store.
func (s *Store) Close() error { return s.inner.Close() }

var _ objstore.Store = (*Store)(nil)
