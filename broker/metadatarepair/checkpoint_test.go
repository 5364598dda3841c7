package metadatarepair

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/watch"
)

// fixedImage is metadata that never changes.
type fixedImage struct {
	watch.Watch
	img *image.Image
}

func (f fixedImage) Image() *image.Image { return f.img }

func TestCheckpointIsRetriedAndSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dirs, crash := []string{"/logs"}, disktest.NewCrash(1)
		require.NoError(t, disk.EnsureDir(crash, dirs[0]))
		fs := disktest.NewFault(crash, disktest.FailFrom(0))
		var log bytes.Buffer
		r := &Repairer{cfg: Config{
			FS:       fs,
			Broker:   config.Broker{LogDirs: dirs},
			Metadata: fixedImage{img: image.Empty().WithRaftIndex(7)},
			Logger:   slog.New(slog.NewTextHandler(&log, nil)),
		}}
		c := r.StartCheckpointer()
		time.Sleep(5 * checkpointEvery)
		synctest.Wait()
		syncs := 0
		fs.SetInjector(func(op disktest.Op) error {
			if op.Kind == disktest.OpSyncData || op.Kind == disktest.OpSyncDir {
				syncs++
			}
			return nil
		})
		time.Sleep(5 * checkpointEvery)
		c.Close()
		saved, damage := readCheckpoint(crash, dirs)
		require.NoError(t, damage)
		require.EqualValues(t, 7, saved.Index)
		require.Equal(t, 2, syncs, "the file and its directory, once")
		require.Equal(t, 1, strings.Count(log.String(), "level=WARN"))
	})
}
