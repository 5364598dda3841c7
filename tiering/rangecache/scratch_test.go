package rangecache

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
)

func TestScratchHasNoNameAndLeavesTheReserve(t *testing.T) {
	s := Scratch{FS: disktest.NewCrash(1), Dir: testDir}
	require.NoError(t, s.FS.MkdirAll(s.Dir))
	s.ReservedBytes = s.AvailableBytes() - 100
	_, err := s.Create(101)
	require.ErrorContains(t, err, "can spare 100")
	file, err := s.Create(100)
	require.NoError(t, err)
	names, err := s.FS.List(s.Dir)
	require.NoError(t, err)
	require.Empty(t, names)
	require.NoError(t, file.Close())
}
