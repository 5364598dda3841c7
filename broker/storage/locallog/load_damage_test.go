package locallog

import (
	"path"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/segment"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

// The recovery point lags, so only the snapshot tells a fault in a synced segment from a torn write.
func TestAnUnreadableSnapshotAllowsNoCut(t *testing.T) {
	for name, change := range map[string]func(content []byte, firstBatchBytes int) []byte{
		"a bad batch": func(content []byte, firstBatchBytes int) []byte {
			content[firstBatchBytes-1] ^= 0x10
			return content
		},
		"a gap": func(content []byte, firstBatchBytes int) []byte { return content[:firstBatchBytes] },
	} {
		t.Run(name, func(t *testing.T) {
			fs := disktest.NewCrash(1)
			cfg := config(fs)
			l := openLog(t, cfg)
			fill(t, l, 60)
			require.NoError(t, l.Flush(t.Context()))
			first := l.Segments()[0]
			changed := change(mustRead(t, fs, firstSegment), len(readAll(t, l, 0, 1<<20)[0]))
			fs = fs.Kill()
			require.NoError(t, disk.WriteFileAtomic(fs, firstSegment, changed))

			snapshot := path.Join(testDir, segment.Name(first.Next, segment.SnapshotSuffix))
			cfg.FS = disktest.NewFault(fs, disktest.BadSector(snapshot, 0, 1))
			_, err := Open(cfg)
			require.ErrorIs(t, err, syscall.EIO)

			cfg.FS = fs
			require.Equal(t, l.EndOffset(), openLog(t, cfg).EndOffset())
		})
	}
}
