package background

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoryIsTrimmedOnlyWhenQuietAndLarge(t *testing.T) {
	const mib = 1 << 20
	require.True(t, worthTrimming(heap{}, heap{allocated: mib, live: 400 * mib, held: 700 * mib}))
	require.False(t, worthTrimming(heap{}, heap{allocated: 100 * mib, live: 400 * mib, held: 700 * mib}), "busy")
	require.False(t, worthTrimming(heap{}, heap{live: 20 * mib, held: 60 * mib}), "small")
	require.False(t, worthTrimming(heap{}, heap{live: 400 * mib, held: 390 * mib}), "no surplus")
	require.Positive(t, readHeap().held)
}
