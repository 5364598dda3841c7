package store

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
)

func TestCreateFailsInAMissingFolder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "removed")
	_, err := (&fsAdapter{phase: new(atomic.Int32), disk: disk.OS(), dir: dir}).Create(filepath.Join(dir, "000001.sst"),
		"")
	require.ErrorIs(t, err, os.ErrNotExist)
}
