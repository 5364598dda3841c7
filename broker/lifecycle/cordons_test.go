package lifecycle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/request"
)

func TestWhenCordonsAreSettled(t *testing.T) {
	dirs := []cluster.DirectoryID{{1}, {2}}
	img := images.With(t, command.MovementSet{Movement: request.Movement{Cordoned: []cluster.DirectoryID{{1}, {9}}}})
	require.True(t, CordonsUpToDate(img, dirs, dirs[:1]), "another broker's directory does not count")
	require.False(t, CordonsUpToDate(img, dirs, dirs), "a cordon is missing")
	require.False(t, CordonsUpToDate(img, dirs, nil), "a cordon is left over")
}
