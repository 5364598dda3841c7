package tiertest

import (
	"context"
	"time"

	"strandline/tiering/objstore"
)

// SlowLink returns a store whose uploads share a link that moves 100 bytes in each tick.
func SlowLink(s objstore.Store, tick time.Duration) objstore.Store {
	return slowLink{s, tick, make(chan struct{}, 1)}
}

type slowLink struct {
	objstore.Store
	tick time.Duration
	wire chan struct{}
}

func (s slowLink) Put(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	for off := int64(0); off < body.Size(); off += 100 {
		s.wire <- struct{}{}
		_, _ = body.ReadAt(make([]byte, 100), off)
		select {
		case <-time.After(s.tick):
		case <-ctx.Done():
		}
		<-s.wire
		if ctx.Err() != nil {
			return objstore.Info{}, ctx.Err()
		}
	}
	return s.Store.Put(ctx, key, body, o)
}
