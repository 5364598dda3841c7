package textfile

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJoinFirst(t *testing.T) {
	require.Equal(t, "a, b", JoinFirst([]string{"a", "b"}, 2))
	require.Equal(t, "a, b and 1 more", JoinFirst([]string{"a", "b", "c"}, 2))
}
