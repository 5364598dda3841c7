package serve

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/lifecycle"
	"strandline/metadata/node"
)

func TestAStopsReasonCopiesNoErrorText(t *testing.T) {
	withSecret := func(err error) error { return fmt.Errorf("key hunter2: %w", err) }
	readOnly := withSecret(&fs.PathError{Op: "write", Path: "/logs/t-0", Err: syscall.EROFS})
	for want, err := range map[string]error{
		"every log directory has failed: write /logs/t-0: read-only file system": partError{readOnly, logDirsFailed},

		"metadata.log.dir has failed":            partError{errors.New("hunter2"), metadataFailed},
		"metadata has diverged":                  partError{withSecret(node.ErrDiverged), metadataFailed},
		"another process has taken this node id": withSecret(lifecycle.ErrNodeIDTaken),
		"its start has failed":                   errors.New("s3://user:hunter2@host"),
	} {
		require.Equal(t, want, stopReason(err))
	}
}
