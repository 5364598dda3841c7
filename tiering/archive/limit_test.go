package archive_test

import (
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/hold"
	"strandline/internal/ratelimit"
)

// limitedWorld has four segments of one partition to upload at 1 byte per second. It
// returns how long each takes to pay for.
func limitedWorld(t *testing.T) (*world, time.Duration) {
	w := newWorld(t, 1)
	w.cfg.Limit, w.cfg.UploadDeadline = new(ratelimit.Limiter), 5*time.Second
	w.cfg.Limit.SetRate(1)
	for range 4 {
		w.replicas[0].AddSegment(5, 100)
	}
	return w, time.Duration(w.replicas[0].Segments()[0].Bytes) * time.Second
}

func TestAWaitForTheLimitOutlastsTheUploadDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, each := limitedWorld(t)
		require.Greater(t, each, 10*w.cfg.UploadDeadline)
		r := w.replicas[0]
		w.start()
		w.pass(each / 2)
		require.Len(t, w.live(r), 1)
		w.pass(each)
		require.Len(t, w.live(r), 2)
		w.cfg.Limit.SetRate(math.MaxInt64)
		synctest.Wait()
		w.requireArchived(r, r.Segments()[3].Next)
		require.EqualValues(t, 4, w.store.puts.Load(), "no upload was repeated")
	})
}

func TestAnUploadThatIsWithheldDuringItsWaitCostsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, each := limitedWorld(t)
		var withheld atomic.Bool
		w.cfg.Permit = func() *hold.Hold {
			if withheld.Load() {
				return &hold.Hold{Reason: "not now"}
			}
			return nil
		}
		w.start()
		w.pass(each / 2)
		withheld.Store(true)
		w.pass(each)
		require.Len(t, w.live(w.replicas[0]), 1)
		withheld.Store(false)
		w.pass(15 * time.Second)
		require.Len(t, w.live(w.replicas[0]), 2)
	})
}
