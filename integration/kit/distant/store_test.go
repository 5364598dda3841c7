package distant

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/objstoretest"
	"strandline/tiering/objstore/s3"
)

func TestKeepsTheContractOfAStore(t *testing.T) {
	t.Setenv("AWS_CA_BUNDLE", "") // each driver would parse it
	objstoretest.Run(t, objstoretest.Options{Large: httpstore.MinPartBytes, Many: 20, SkipChecksums: true},
		func(t *testing.T) objstore.Store {
			driver, err := s3.Open(t.Context(), httpstore.Config{
				Bucket:          Bucket,
				Prefix:          "tier",
				Endpoint:        Start(t).URL,
				AccessKeyID:     "id",
				SecretAccessKey: "secret",
				PartBytes:       httpstore.MinPartBytes,
			})
			require.NoError(t, err)
			t.Cleanup(func() { _ = driver.Close() })
			return driver
		})
}

// call serves a request for one key without a socket.
func call(s *Store, method, span string, body []byte) (status int, took time.Duration) {
	r, w := httptest.NewRequest(method, "/"+Bucket+"/key", bytes.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Range", span)
	start := time.Now()
	s.ServeHTTP(w, r)
	return w.Code, time.Since(start)
}

func TestEachStreamHasTheDelayAndTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		s.Reset(Cloud)
		_, took := call(s, http.MethodPut, "", make([]byte, 1_600_000))
		require.Equal(t, 50*time.Millisecond, took)

		var gets sync.WaitGroup
		start := time.Now()
		for _, span := range []string{"bytes=0-799999", "bytes=0-799999", "bytes=800000-"} {
			gets.Go(func() { call(s, http.MethodGet, span, nil) })
		}
		synctest.Wait()
		require.False(t, s.IdleFor(0))
		gets.Wait()
		require.Equal(t, 40*time.Millisecond, time.Since(start))
		require.True(t, s.IdleFor(0))
		require.Equal(t, Counts{Requests: 4, Gets: 3, Repeats: 1, Downloaded: 2_400_000, Uploaded: 1_600_000}, s.Counts())
	})
}

func TestOneRequestInAHundredIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		s.Reset(CloudWithTail)
		times := map[time.Duration]int{}
		for range 200 {
			_, took := call(s, http.MethodGet, "", nil)
			times[took]++
		}
		require.Equal(t, map[time.Duration]int{30 * time.Millisecond: 198, 2 * time.Second: 2}, times)
		require.Equal(t, Counts{Requests: 200, Slow: 2, Gets: 200}, s.Counts())
	})
}

func TestDiscardedObjectIsListedButNotRead(t *testing.T) {
	s := newStore()
	s.DiscardAbove(10)
	call(s, http.MethodPut, "", make([]byte, 11))
	require.EqualValues(t, 11, s.List("")[0].Size)
	status, _ := call(s, http.MethodGet, "", nil)
	require.Equal(t, http.StatusForbidden, status)
}
