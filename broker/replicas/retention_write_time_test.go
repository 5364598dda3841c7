package replicas

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAWriteKeepsItsAgeUnderAWrongClock(t *testing.T) {
	ownNow := time.Now()
	median := ownNow.Round(0).AddDate(-1, 0, 0)
	written := ownNow.Add(-time.Minute)
	require.Equal(t, median.Add(-time.Minute), rebaseWriteTime(written, ownNow, median))
	for _, ofFile := range []time.Time{written.Round(0), {}} {
		require.Equal(t, ofFile, rebaseWriteTime(ofFile, ownNow, median))
	}
}
