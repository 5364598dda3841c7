package partition

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func (f *fixture) hasMore(req ReadRequest) bool {
	result, err := f.read(req)
	require.NoError(f.t, err)
	result.Release()
	return result.More
}

func TestMoreFollowsTheIsolationLevel(t *testing.T) {
	f := leadAlone(t, verifying())
	f.append(f.batch(1))
	f.append(f.batch(1))
	require.NoError(t, verified(t, f.p, txnWrite{})()) // an open transaction at offset 2
	f.p.flushers.Wait()

	req := consumer(0)
	require.False(t, f.hasMore(req), "the whole log")
	req.MaxBytes, req.MinOneBatch = 0, false
	require.True(t, f.hasMore(req), "no room")

	req = consumer(1)
	req.MaxBytes = 1
	require.True(t, f.hasMore(req), "the open transaction is left")
	req.ReadCommitted = true
	require.False(t, f.hasMore(req), "the open transaction is hidden")
	req.Offset = 0
	require.True(t, f.hasMore(req), "a decided record is left")
	req.Offset = 2
	require.False(t, f.hasMore(req), "at the last stable offset")
}

func TestMoreAtTheEndOfTheTier(t *testing.T) {
	settings := testSettings()
	settings.Tiered = true
	settings.SegmentBytes = 200
	f := leadAlone(t, settings)
	for range 3 {
		f.append(f.batch(2))
	}
	f.p.flushers.Wait()
	segments, _ := f.p.Archivable(0)
	f.remote.publish(t, f.p, segments[0])
	_, _, err := f.p.TrimLocal(t.Context(), 100)
	require.NoError(t, err)

	require.True(t, f.hasMore(consumer(0)), "the local log follows")
	require.False(t, f.hasMore(consumer(segments[0].Next)))
}
