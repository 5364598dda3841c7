package objstore_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"strandline/tiering/objstore"
)

// linkStore sends parts over a link that its streams share.
type linkStore struct {
	*partStore
	bytesPerSecond atomic.Int64

	mu            sync.Mutex
	streams, peak int
}

func (s *linkStore) add(streams int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.streams += streams
	s.peak = max(s.peak, s.streams)
	return s.streams
}

func (s *linkStore) PutPart(
	ctx context.Context, u objstore.Upload, number int, body objstore.Body, crc uint32,
) (objstore.Part, error) {
	s.add(1)
	defer s.add(-1)
	for off := int64(0); off < body.Size(); off += 100 {
		_, _ = body.ReadAt(make([]byte, 1), off)
		select {
		case <-time.After(100 * time.Second * time.Duration(s.add(0)) / time.Duration(s.bytesPerSecond.Load())):
		case <-ctx.Done():
			return objstore.Part{}, &objstore.Error{Op: objstore.VerbPart, Class: objstore.ErrUnavailable, Cause: ctx.Err()}
		}
	}
	return s.partStore.PutPart(ctx, u, number, body, crc)
}

func TestPartsInFlightFollowTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &linkStore{partStore: newPartStore(1000)}
		g := objstore.NewGuard(link, objstore.GuardConfig{MinBytesPerSecond: 10}) // 130 s for a part
		round := 0
		peakOf := func(uploads int, bytesPerSecond int64) int {
			link.peak = 0
			link.bytesPerSecond.Store(bytesPerSecond)
			round++
			var all errgroup.Group
			for i := range uploads {
				all.Go(func() error {
					_, err := g.Put(t.Context(), fmt.Sprint(round, "-", i), objstore.NewBytesBody(make([]byte, 64_000)),
						objstore.PutOptions{})
					return err
				})
			}
			require.NoError(t, all.Wait())
			return link.peak
		}
		const slow, fast = 80, 1_000_000 // the slow link carries 10 parts within their deadline
		require.Equal(t, 4, peakOf(1, slow))
		require.Equal(t, 8, peakOf(4, slow))
		require.Equal(t, 16, peakOf(1, fast))
		require.Equal(t, 32, peakOf(4, fast))
		require.Equal(t, 32, peakOf(4, slow), "the first parts are cut, and the uploads still succeed")
		require.Equal(t, 8, peakOf(4, slow))
	})
}
