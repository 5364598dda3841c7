package drivers_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

func TestManyGetsAtOnceKeepTheirConnections(t *testing.T) {
	const atOnce = 64
	object := make([]byte, 256<<10)
	eachDriver(t, func(t *testing.T, d driver) {
		var mu sync.Mutex
		connections, requests := map[string]bool{}, 0
		var round chan struct{} // closed once all of its requests are there
		cfg, _ := stub(t, func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			connections[r.RemoteAddr] = true
			if requests%atOnce == 0 {
				round = make(chan struct{})
			}
			full := round
			if requests++; requests%atOnce == 0 {
				close(full)
			}
			mu.Unlock()
			<-full
			http.ServeContent(w, r, "", time.Now(), bytes.NewReader(object))
		})
		s := d.open(t, cfg)
		for range 3 {
			var reads sync.WaitGroup
			for range atOnce {
				reads.Go(func() {
					_, err := objstore.ReadRange(t.Context(), s, "k", 1, 128<<10)
					assert.NoError(t, err)
				})
			}
			reads.Wait()
		}
		mu.Lock()
		defer mu.Unlock()
		require.Len(t, connections, atOnce)
	})
}

// A firewall drops all connections without a word. New ones work.
func TestTheRequestAfterAStallTakesANewConnection(t *testing.T) {
	const pooled = 4
	eachDriver(t, func(t *testing.T, d driver) {
		for cause, wantsNew := range map[error]bool{
			objstore.ErrStalled:      true,
			context.DeadlineExceeded: true,
			context.Canceled:         false,
		} {
			ctx, cut := context.WithCancelCause(t.Context())
			var pool sync.Map
			var filling sync.WaitGroup
			filling.Add(pooled)
			cfg, _ := stub(t, func(w http.ResponseWriter, r *http.Request) {
				_, isOld := pool.LoadOrStore(r.RemoteAddr, true)
				switch r.URL.Path {
				case "/bucket/fill":
					filling.Done()
					filling.Wait()
				case "/bucket/stall":
					cut(cause)
					<-r.Context().Done()
				default:
					assert.Equal(t, wantsNew, !isOld, cause)
				}
				http.ServeContent(w, r, "", time.Now(), bytes.NewReader([]byte("content")))
			})
			s := d.open(t, cfg)
			read := func(ctx context.Context, key string) error {
				body, err := s.Get(ctx, key, 0, -1)
				if err != nil {
					return err
				}
				defer body.Close()
				_, err = io.ReadAll(body)
				return err
			}
			var reads sync.WaitGroup
			for range pooled {
				reads.Go(func() { assert.NoError(t, read(t.Context(), "fill")) })
			}
			reads.Wait()
			require.ErrorIs(t, read(ctx, "stall"), cause)
			require.NoError(t, read(t.Context(), "retry"))
		}
	})
}
