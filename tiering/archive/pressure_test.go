package archive_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

func TestSegmentsAwaitRoomOnlyInAFullStore(t *testing.T) {
	for _, class := range []error{objstore.ErrFull, objstore.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			var mended atomic.Bool
			w.store.put = func(_ context.Context, key string) error {
				if strings.HasSuffix(key, manifest.SegmentSuffix) && !mended.Load() {
					return &objstore.Error{Op: objstore.VerbPut, Key: key, Class: class}
				}
				return nil
			}
			w.replicas[0].AddSegment(1, 100)
			w.start()
			w.pass(10 * time.Second)
			require.Equal(t, errors.Is(class, objstore.ErrFull), w.a.AwaitsRoom())
			require.False(t, w.a.IsUploading(), "a failure says nothing about the link")
			mended.Store(true)
			w.pass(5 * time.Minute)
			require.False(t, w.a.AwaitsRoom())
		})
	}
}

func TestTheArchiverIsUploadingUntilItsSegmentIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.store.put = func(_ context.Context, key string) error {
			if strings.HasSuffix(key, manifest.SegmentSuffix) {
				time.Sleep(20 * time.Second)
			}
			return nil
		}
		w.replicas[0].AddSegment(1, 100)
		w.start()
		w.pass(15 * time.Second)
		require.True(t, w.a.IsUploading())
		w.pass(15 * time.Second)
		require.False(t, w.a.IsUploading())
	})
}
