package remotelog_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/remotelog"
)

func TestAnObjectThatTheStoreWithholdsIsReported(t *testing.T) {
	for _, class := range []error{
		objstore.ErrArchived, objstore.ErrAccess, objstore.ErrInvalid, objstore.ErrUnavailable,
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			w := newWorld(t, 16<<20, func(c *remotelog.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
			r := w.replica(0, 2, 2, 16)
			seg := w.live(r)[0]
			var repaired atomic.Bool
			w.store.before = func(key string, _, _ int64) error {
				if key == seg.Key && !repaired.Load() {
					return &objstore.Error{Op: objstore.VerbGet, Key: key, Class: class, Remedy: "mend it"}
				}
				return nil
			}
			for range 3 {
				_, err := w.read(r, seg.Base, 1<<20)
				require.ErrorIs(t, err, class)
				time.Sleep(2 * time.Second) // on the fake clock
			}
			require.Equal(t, local(r, seg.End), w.readAll(r, seg.End, 1<<20))
			require.Len(t, w.log.BadObjects(), 1)
			require.NotContains(t, w.log.BadObjects()[0].Remedy(), "lost")
			require.Equal(t, 1, strings.Count(log.String(), "\n"), log.String())
			require.Contains(t, log.String(), seg.Key)
			require.Contains(t, log.String(), "mend it")
			repaired.Store(true)
			require.Equal(t, local(r, seg.Base), w.readAll(r, seg.Base, 1<<20))
			require.Empty(t, w.log.BadObjects())
		})
	}
}

func TestOnlyAnOutagesFailureIsForgottenWithoutAnotherRead(t *testing.T) {
	for class, remaining := range map[error]int{
		objstore.ErrUnavailable:    0,
		objstore.ErrNoCredentials:  0,
		objstore.ErrBadCredentials: 0,
		objstore.ErrAccess:         1,
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 16<<20)
			r := w.replica(0, 2, 2, 16)
			w.store.before = func(key string, _, _ int64) error {
				return &objstore.Error{Op: objstore.VerbGet, Key: key, Class: class}
			}
			_, err := w.read(r, w.live(r)[0].Base, 1<<20)
			require.ErrorIs(t, err, class)

			time.Sleep(59 * time.Second) // on the fake clock
			require.Len(t, w.log.BadObjects(), 1, class)
			time.Sleep(5 * time.Second) // also past a refusal's backoff
			require.Len(t, w.log.BadObjects(), remaining, class)
		})
	}
}

func TestARefusalThatHasEndedIsForgottenWithoutAConsumer(t *testing.T) {
	for _, class := range []error{objstore.ErrNoBucket, objstore.ErrAccess, objstore.ErrArchived} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 16<<20)
			r := w.replica(0, 8, 2, 16)
			segments := w.live(r)
			last := segments[len(segments)-1]
			var mended atomic.Bool
			w.store.before = func(key string, _, _ int64) error {
				if key == last.Key && mended.Load() {
					return nil
				}
				return &objstore.Error{Op: objstore.VerbGet, Key: key, Class: class}
			}
			w.log.Start()
			for _, seg := range segments {
				_, err := w.read(r, seg.Base, 1<<20)
				require.ErrorIs(t, err, class)
			}
			gets := w.store.gets.Load()
			time.Sleep(61 * time.Second) // on the fake clock
			require.Len(t, w.log.BadObjects(), len(segments), class)
			require.EqualValues(t, 12, w.store.gets.Load()-gets, "a fault that lasts costs few requests")

			mended.Store(true)
			time.Sleep(time.Minute)
			require.Len(t, w.log.BadObjects(), len(segments)-1, "objects that stay refused keep no other from its turn")
		})
	}
}

func TestAnObjectThatIsSentAgainIsVerifiedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20)
		r := w.replica(0, 2, 2, 16)
		refused, damaged := w.live(r)[0], w.live(r)[1]
		w.log.Start()
		w.log.RecordFinding(
			remotelog.Finding{Key: refused.Key, Partition: r.TopicPartition(), Segment: refused.ID, Withheld: true},
		)
		w.log.RecordFinding(remotelog.Finding{Key: damaged.Key, Partition: r.TopicPartition(), Segment: damaged.ID})
		time.Sleep(time.Minute) // on the fake clock
		due := w.log.FindingsToRecheck()
		require.Len(t, due, 1)
		require.Equal(t, refused.Key, due[0].Key)
		require.Len(t, w.log.BadObjects(), 2, "only a verification ends a finding")
	})
}
