package server

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConnectionsLeaveDescriptors(t *testing.T) {
	require.Equal(t, 512, connections(1024))
	require.Equal(t, 1, connections(1))
	require.Equal(t, math.MaxInt32, connections(math.MaxUint64), "no limit")
	require.Positive(t, descriptors())
}
