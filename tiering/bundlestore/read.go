package bundlestore

import (
	"context"
	"errors"
	"io"
	"time"

	"strandline/broker/bucket/bundle"
	"strandline/tiering/objstore"
)

// consecutiveMissingBundlesMax is how many bundles in a row may be missing before downloads are suspended. Otherwise
// a broker that cannot see the other brokers' bundles would pay for a failed GET for every bundle.
const consecutiveMissingBundlesMax = 16

// Readable implements bundle.Store.
func (s *Store) Readable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.admitRequest(&s.reads) == nil
}

// Prefetch implements bundle.Store.
func (s *Store) Prefetch(span bundle.Span) { _, _ = s.fetch(span) }

// Read implements bundle.Store. After an error it returns dst unchanged.
func (s *Store) Read(ctx context.Context, dst []byte, r bundle.Ref) ([]byte, error) {
	e, err := s.fetch(r.Span)
	if err != nil {
		return dst, err
	}
	if !e.finished() {
		select {
		case <-e.done:
		case <-ctx.Done():
			return dst, ctx.Err()
		}
	}
	if e.err != nil {
		return dst, e.err
	}
	from := r.Position - e.span.Position
	if from < 0 || r.Length < 0 || from+r.Length > len(e.bytes) || bundle.Checksum(e.bytes[from:from+r.Length]) != r.CRC {
		return dst, ErrDamaged
	}
	return append(dst, e.bytes[from:from+r.Length]...), nil
}

// fetch returns the cache entry for a bundle's byte range, and starts a download if the range is not cached.
func (s *Store) fetch(span bundle.Span) (*cacheEntry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range [...]bundle.Span{{Bundle: span.Bundle}, span} {
		if e := s.cache.entries[key]; e != nil && (e.finished() || s.reads.cause == nil) {
			return e, nil
		}
	}
	if err := s.admitRequest(&s.reads); err != nil {
		return nil, err
	}
	if span.Position < 0 || span.Length <= 0 {
		return nil, ErrDamaged
	}
	e, period := s.reserveCacheEntry(span, span.Length), s.reads.period
	if e == nil {
		s.cfg.Metrics.count(objstore.VerbGet, 1, 0, ErrCacheFull)
		return nil, ErrCacheFull
	}
	s.spawn(func() { s.download(e, period) })
	return e, nil
}

func (s *Store) download(e *cacheEntry, breakerPeriod int) {
	span, got := e.span, make(chan []byte, 1)
	err := s.runWithTimeout(func(ctx context.Context) error {
		b, err := s.get(ctx, span, span.Length)
		got <- b
		return err
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		s.misses = 0
		e.finish(<-got, nil)
	case isMissing(err):
		// Keep the failed entry in the cache, so that further reads of this byte range do not send another GET.
		s.cache.resize(e, 0)
		e.finish(nil, err)
		if s.misses++; s.misses < consecutiveMissingBundlesMax {
			return
		}
	default:
		s.cache.remove(e)
		e.finish(nil, err)
	}
	s.recordOutcome(&s.reads, breakerPeriod, err, func(ctx context.Context) error {
		// The bundle may have expired by now, but "not found" also shows that the store works.
		if _, err := s.get(ctx, span, min(span.Length, probeBytesMax)); !isMissing(err) {
			return err
		}
		return nil
	})
}

func (s *Store) get(ctx context.Context, span bundle.Span, length int) ([]byte, error) {
	b, err := objstore.ReadRange(ctx, s.cfg.Store, keyOf(s.cfg.Store.Location(), span.Bundle), int64(span.Position),
		int64(length))
	s.recordUse(span.Bundle)
	s.cfg.Metrics.count(objstore.VerbGet, 1, int64(length), err)
	return b, err
}

// isMissing reports whether the store answered that the object is absent or too short.
func isMissing(err error) bool {
	if _, ok := errors.AsType[*objstore.Error](err); !ok {
		return errors.Is(err, io.ErrUnexpectedEOF)
	}
	return errors.Is(err, objstore.ErrNotFound) || errors.Is(err, objstore.ErrRange)
}

// reserveCacheEntry adds an entry to the cache, or returns nil if there is no room. mu is held.
func (s *Store) reserveCacheEntry(span bundle.Span, bytes int) *cacheEntry {
	e := s.cache.add(span, bytes, time.Now())
	if e != nil && s.cache.timer == nil && s.ctx.Err() == nil {
		s.cache.timer = time.AfterFunc(cacheTTL, s.expireCache)
	}
	return e
}

func (s *Store) expireCache() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if wait, left := s.cache.expire(time.Now()); left && s.ctx.Err() == nil {
		s.cache.timer.Reset(wait)
	} else {
		s.cache.timer = nil
	}
}
