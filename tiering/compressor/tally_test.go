package compressor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAWarningNeedsMuchRecentPlainData(t *testing.T) {
	var recent tally
	now := time.Unix(1e9, 0)
	recent.add(now, Incompressible, 1<<40)
	recent.add(now, Urgent, 1000)
	require.Empty(t, recent.warning(now))
	recent.add(now, notSkipped, 10<<30)
	recent.add(now, Scratch, 1<<30)
	require.Empty(t, recent.warning(now))
	recent.add(now, Scratch, 9<<30)
	require.Regexp(t, "50 % were uploaded uncompressed.*scratch.*remote.cache.dir", recent.warning(now))
	require.NotContains(t, recent.warning(now), Urgent)
	require.Empty(t, recent.warning(now.Add(tallyHours*time.Hour)))
}
