package lifecycle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func imageWith(t *testing.T, records ...command.Record) *image.Image {
	img, _, err := image.Empty().Apply(image.Position{Index: 1, Term: 1}, command.Command{
		Level:           command.Level,
		ControllerEpoch: 1,
		Records:         []command.Record{command.ControllerStarted{Node: 1}},
	})
	require.NoError(t, err)
	records = append(image.Empty().BaseLevelRecords(), records...)
	img, _, err = img.Apply(image.Position{Index: 2, Term: 1}, command.Command{
		Level:           command.Level,
		ControllerEpoch: 1,
		Sequence:        1,
		Records:         records,
	})
	require.NoError(t, err)
	return img
}

func TestWhenCordonsAreSettled(t *testing.T) {
	dirs := []cluster.DirectoryID{{1}, {2}}
	img := imageWith(t, command.MovementSet{Movement: request.Movement{Cordoned: []cluster.DirectoryID{{1}, {9}}}})
	require.True(t, CordonsUpToDate(img, dirs, dirs[:1]), "another broker's directory does not count")
	require.False(t, CordonsUpToDate(img, dirs, dirs), "a cordon is missing")
	require.False(t, CordonsUpToDate(img, dirs, nil), "a cordon is left over")
}
