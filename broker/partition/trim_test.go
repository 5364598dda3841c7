package partition

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
)

func TestALongTrimEndsWithItsContext(t *testing.T) {
	const segments = 3 * trimStepSegments
	f := leadAlone(t, testSettings())
	for range segments {
		f.append(f.batch(1))
		require.NoError(t, f.p.Roll())
	}
	_, err := f.p.AdvanceLogStart(t.Context(), segments)
	require.NoError(t, err)
	f.p.flushers.Wait()

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	f.fs.SetInjector(func(op disktest.Op) error {
		if op.Kind == disktest.OpSyncDir {
			cancel()
		}
		return nil
	})
	removed, _, err := f.p.TrimLocal(ctx, segments)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, trimStepSegments, removed)

	removed, _, err = f.p.TrimLocal(t.Context(), segments)
	require.NoError(t, err)
	require.Equal(t, segments-trimStepSegments, removed)
}
