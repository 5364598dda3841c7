package drivers_test

import (
	"bytes"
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
