package sim

import (
	"context"
	"io"
	"iter"
	"time"

	"strandline/tiering/objstore"
)

const storeLatency = 10 * time.Millisecond

// storeLink is one process's way to the shared store.
type storeLink struct {
	shared  objstore.Store
	process *process
}

// travel waits until a request arrives. That of a frozen process arrives after the thaw.
func (s storeLink) travel(ctx context.Context, verb objstore.Verb) error {
	s.process.cluster.storeRequests.Add(1)
	time.Sleep(storeLatency)
	if thawed := s.process.thawed.Load(); thawed != nil {
		select {
		case <-*thawed:
		case <-s.process.dead:
		case <-ctx.Done():
		}
	}
	if s.process.isDead() {
		return &objstore.Error{Op: verb, Class: objstore.ErrClosed}
	}
	return nil
}

func (s storeLink) Put(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	if isBundle(key) {
		return s.putBundle(ctx, key, body, o)
	}
	if err := s.travel(ctx, objstore.VerbPut); err != nil {
		return objstore.Info{}, err
	}
	return s.shared.Put(ctx, key, body, o)
}

func (s storeLink) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	if err := s.travel(ctx, objstore.VerbGet); err != nil {
		return nil, err
	}
	return s.shared.Get(ctx, key, off, n)
}

func (s storeLink) Head(ctx context.Context, key string) (objstore.Info, error) {
	if err := s.travel(ctx, objstore.VerbHead); err != nil {
		return objstore.Info{}, err
	}
	return s.shared.Head(ctx, key)
}

func (s storeLink) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		if err := s.travel(ctx, objstore.VerbList); err != nil {
			yield(objstore.Info{}, err)
			return
		}
		s.shared.List(ctx, prefix, after)(yield)
	}
}

func (s storeLink) Delete(ctx context.Context, keys ...string) error {
	if err := s.travel(ctx, objstore.VerbDelete); err != nil {
		return err
	}
	return s.shared.Delete(ctx, keys...)
}

// Location names a bucket, since brokers assume that a store in memory ends with them.
func (storeLink) Location() objstore.Location {
	return objstore.Location{Scheme: objstore.SchemeS3, Endpoint: "store.invalid", Bucket: "simulated"}
}

func (storeLink) Close() error { return nil }
