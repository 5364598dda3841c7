package flush

import (
	"context"
	"errors"
	"net/url"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
)

func TestMain(m *testing.M) {
	disk.UseSynctestLocks()
	os.Exit(m.Run())
}

func TestAFlushCannotBeginIfTheStoreIsAhead(t *testing.T) {
	no, caughtUp := errors.New("no"), 0
	begin := func(ahead error) error {
		f := &Flusher{cfg: Config{
			StoreAhead: func() error { return ahead },
			CatchUp:    func(context.Context) error { caughtUp++; return nil },
		}}
		return f.prepareFlush(t.Context())
	}
	require.ErrorIs(t, begin(no), no)
	require.NoError(t, begin(nil))
	require.Equal(t, 1, caughtUp)
}

// If the retry waited for a sync.Mutex, the fake clock would stand still, and this test would hang.
func TestTheFakeClockRunsWhileARetryWaitsForItsFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		noController := errors.New("no controller")
		f := &Flusher{runs: map[string]*flushRun{}, cfg: Config{
			Now:        time.Now,
			StoreAhead: func() error { return nil },
			CatchUp:    func(context.Context) error { time.Sleep(time.Second); return noController },
		}}
		began := time.Now()
		var requests sync.WaitGroup
		for range 2 {
			requests.Go(func() {
				_, err := f.Flush(t.Context(), url.Values{"run": {"same"}})
				assert.ErrorIs(t, err, noController)
			})
		}
		requests.Wait()
		require.Equal(t, 2*time.Second, time.Since(began), "the steps of one flush take turns")
	})
}

func TestAFlusherNeedsItsParts(t *testing.T) {
	require.PanicsWithValue(t, "flush: Config needs Archiver, Sweeper and Backup", func() { New(Config{}) })
}
