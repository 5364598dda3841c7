package verify

import (
	"context"
	"io"

	"strandline/internal/ratelimit"
	"strandline/tiering/objstore"
)

// throttledStore wraps the store for reading one object. It applies the verification's rate limits and updates its
// progress.
type throttledStore struct {
	objstore.Store
	run *verification
	// uncounted is how many of the object's bytes are not yet added to the progress. Bytes read twice count once.
	uncounted int64
}

func (s *throttledStore) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	body, err := s.Store.Get(ctx, key, off, n)
	if err != nil {
		return nil, err
	}
	return throttledBody{body, ctx, s}, nil
}

type throttledBody struct {
	io.ReadCloser
	ctx   context.Context
	store *throttledStore
}

func (b throttledBody) Read(p []byte) (int, error) {
	s := b.store
	limits := []*ratelimit.Limiter{&s.run.limit}
	if s.run.shared != nil {
		limits = append(limits, s.run.shared)
	}
	for _, limit := range limits {
		p = p[:min(int64(len(p)), limit.BurstBytes())]
	}
	n, err := b.ReadCloser.Read(p)
	for _, limit := range limits {
		if err := limit.Take(int64(n)).Wait(b.ctx); err != nil {
			return n, err
		}
	}
	counted := min(int64(n), s.uncounted)
	s.uncounted -= counted
	s.run.update(func(p *Progress) { p.Bytes += counted })
	return n, err
}
