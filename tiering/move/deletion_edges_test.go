package move

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestACopyKeepsAnObjectOnlyIfItIsNewerThanTheListedOne(t *testing.T) {
	for createdMs, removed := range map[int64]int{5: 1, 6: 0} {
		f := newFixture(t)
		base := f.segments[1].Base
		unlisted := f.upload(t, base, time.UnixMilli(createdMs))
		_, err := f.move(t.Context())
		require.NoError(t, err)
		f.segments[1] = f.upload(t, base, time.UnixMilli(5))
		f.swaps = 1
		f.writeManifest(t, 0)
		require.NoError(t, f.from.Delete(t.Context(), unlisted.Key))
		report, err := f.move(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, removed, report.Removed)
	}
}
