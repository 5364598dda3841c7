package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATenureHasBothItsEnds(t *testing.T) {
	for epoch, want := range map[LeaderEpoch]bool{2: false, 3: true, 5: true, 6: false} {
		require.Equal(t, want, TenureUpTo(5, 2).Has(epoch), epoch)
	}
}
