package file

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/tiering/objstore"
)

// On some network file systems a lock is not seen from other machines.
func TestPutSurvivesAnOpenThatMissedItsLock(t *testing.T) {
	cfg := Config{FS: disk.OS(), Dir: t.TempDir()}
	s := Open(cfg)
	require.NoError(t, cfg.FS.Remove(s.tmp.Load().dir+lockSuffix))
	require.NoError(t, Open(cfg).Close())
	_, err := s.Put(t.Context(), "key", objstore.NewBytesBody([]byte("value")), objstore.PutOptions{})
	require.NoError(t, err)
	require.NoError(t, s.Close())
}
