package upload

import (
	"context"
	"errors"
	"time"
)

const timeoutDoublingsMax = 4

// AdaptiveTimeout lengthens the upload deadline on a slow link. The zero value leaves
// the deadline as it is. It is not for concurrent use.
type AdaptiveTimeout struct{ doublings int }

// Scale returns the timeout for the next upload, given the configured remote.upload.deadline.ms.
func (a *AdaptiveTimeout) Scale(deadline time.Duration) time.Duration {
	return max(deadline, deadline<<a.doublings)
}

// Failed doubles the timeout after ErrSlow.
func (a *AdaptiveTimeout) Failed(err error) {
	if errors.Is(err, ErrSlow) {
		a.doublings = min(a.doublings+1, timeoutDoublingsMax)
	}
}

// Succeeded undoes one doubling of the timeout if an upload took less than a quarter of its allowed time.
func (a *AdaptiveTimeout) Succeeded(took, allowed time.Duration) {
	if a.doublings > 0 && took < allowed/4 {
		a.doublings--
	}
}

// PendingUploadTTL returns how long the catalog remembers a pending upload with the given timeout. It exceeds the
// timeout, because a cancelled request may still reach the store.
func PendingUploadTTL(uploadTimeout time.Duration) time.Duration {
	return uploadTimeout + max(time.Second, uploadTimeout/10)
}

// abandonGrace bounds how long the request that abandons an upload can delay a shutdown.
const abandonGrace = 2 * time.Second

// ContextForAbandoning returns a context that ends a moment after ctx. An upload is often given up because its context
// has ended, and the catalog should still learn of that.
func ContextForAbandoning(ctx context.Context) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(abandonGrace, cancel) })
	return later, func() {
		stop()
		cancel()
	}
}
