package verify

import (
	"bytes"
	"context"
	"io"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit/memnet"
	"strandline/internal/peer"
	"strandline/metadata/image"
	"strandline/tiering/objstore"
	"strandline/tiering/remotelog"
)

// zeros is a store in which every object has a fifth of SharedCapBytesPerSecond.
type zeros struct{ objstore.Store }

var zeroObject = make([]byte, SharedCapBytesPerSecond/5)

func (zeros) Location() objstore.Location { return objstore.Location{} }

func (zeros) Get(context.Context, string, int64, int64) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(zeroObject)), nil
}

func TestCappedRunsShareOneRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		remote := remotelog.New(remotelog.Config{})
		mesh := peer.New(memnet.New().Host("a"), peer.Identity{})
		defer mesh.Close()
		s := NewService(Config{
			Store:   zeros{},
			Remote:  remote,
			Image:   image.Empty,
			Mesh:    mesh,
			Save:    func() {},
			CatchUp: func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, // the test reads in the runs' place
		})
		defer s.Close()
		began := 0
		read := func(capped bool) time.Duration {
			var reading sync.WaitGroup
			start := time.Now()
			for i := range 2 * concurrentVerificationsMax { // each run is asked for twice
				r, err := s.findOrStartVerification(Request{
					ID:     strconv.FormatBool(capped) + strconv.Itoa(i/2),
					Capped: capped,
					Began:  func() { began++ },
				})
				require.NoError(t, err)
				reading.Go(func() {
					body, _ := (&throttledStore{Store: zeros{}, run: r}).Get(t.Context(), "", 0, 0)
					_, err := io.Copy(io.Discard, body)
					assert.NoError(t, err)
				})
			}
			reading.Wait()
			return time.Since(start)
		}
		require.InDelta(t, 2*concurrentVerificationsMax/5.0, read(true).Seconds(), 0.15)
		require.Zero(t, read(false), "capped runs neither slow the others nor take their places")
		require.Equal(t, 2*concurrentVerificationsMax, began)
	})
}
