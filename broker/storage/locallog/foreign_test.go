package locallog

import (
	"path"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
)

func TestForeignFoldersAreNoLeftovers(t *testing.T) {
	fs := disktest.NewCrash(1)
	cfg := config(fs)
	require.NoError(t, openLog(t, cfg).Close(true))
	foreign := path.Join(cfg.Dir, "download.tmp", "part")
	require.NoError(t, fs.MkdirAll(foreign))
	require.NoError(t, openLog(t, cfg).Close(true))
	_, err := fs.Stat(foreign)
	require.NoError(t, err)
}
