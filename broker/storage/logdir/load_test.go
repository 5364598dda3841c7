package logdir

import (
	"log/slog"
	"path"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

func TestLoadJudgesLogStartsByTheirCopy(t *testing.T) {
	const writtenAt = 10
	for name, c := range map[string]struct {
		text    string
		lastRun cluster.BrokerEpoch
		certain bool
		refused bool
	}{
		"a current copy corrects a wrong digit": {text: "0\n1\nt 0 82\n", lastRun: writtenAt, certain: true},
		"a current copy replaces garbage":       {text: "garbage", lastRun: writtenAt, certain: true},
		"a stale copy raises a lower start":     {text: "0\n1\nt 0 2\n", lastRun: writtenAt + 1},
		"a stale copy does not replace garbage": {text: "garbage", lastRun: writtenAt + 1, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			fs, key := initialised(t), Key{"t", 0}
			loader := Loader{
				FS:                 fs,
				Logger:             slog.New(slog.DiscardHandler),
				LastRun:            c.lastRun,
				Index:              func() uint64 { return writtenAt },
				StartsByCheckpoint: func(cluster.TopicPartition) bool { return true },
			}
			load := func() (*Dir, error) {
				dirs, err := Open(dirsConfig(fs, twoDirs...))
				require.NoError(t, err)
				defer func() { require.NoError(t, dirs.Close()) }()
				return dirs.Listed[0], loader.Load(dirs.Listed[0], fs)
			}
			d, err := load()
			require.NoError(t, err)
			require.NoError(t, MakeFolder(fs, d.NewFolder(key, PartitionMeta{Topic: cluster.NewTopicID(), Index: 1})))
			d.Starts.Set(key, 32)
			require.NoError(t, d.Starts.WriteChanges())
			require.NoError(t, disk.WriteFileAtomic(fs, d.Starts.name, []byte(c.text)))

			d, err = load()
			if c.refused {
				require.ErrorAs(t, err, new(*Error))
				return
			}
			require.NoError(t, err)
			require.Equal(t, map[Key]cluster.Offset{key: 32}, d.Starts.All())
			require.Equal(t, c.certain, d.StartsCertain)
		})
	}
}

func TestUnreadableCheckpointCountsAsDamaged(t *testing.T) {
	const epoch = 10
	starts, points := LogStartCheckpointName, RecoveryCheckpointName
	for name, c := range map[string]struct {
		unreadable       []string
		point, mark      cluster.Offset
		unclean, refused bool
	}{
		"log starts":                {unreadable: []string{starts}, point: 32, mark: 32},
		"recovery points":           {unreadable: []string{points}, mark: 32},
		"high watermarks":           {unreadable: []string{ReplicationCheckpointName}, point: 32},
		"the copies":                {unreadable: []string{starts + CopySuffix, points + CopySuffix}, point: 32, mark: 32},
		"the clean stop":            {unreadable: []string{CleanShutdownName}, point: 32, mark: 32, unclean: true},
		"log starts and their copy": {unreadable: []string{starts, starts + CopySuffix}, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			fs, key := disktest.NewFault(initialised(t), nil), Key{"t", 0}
			loader := Loader{
				FS:                 fs,
				Logger:             slog.New(slog.DiscardHandler),
				LastRun:            epoch,
				Index:              func() uint64 { return epoch },
				StartsByCheckpoint: func(cluster.TopicPartition) bool { return true },
			}
			load := func() (*Dir, error) {
				dirs, err := Open(dirsConfig(fs, twoDirs...))
				require.NoError(t, err)
				defer func() { require.NoError(t, dirs.Close()) }()
				return dirs.Listed[0], loader.Load(dirs.Listed[0], fs)
			}
			d, err := load()
			require.NoError(t, err)
			require.NoError(t, MakeFolder(fs, d.NewFolder(key, PartitionMeta{Topic: cluster.NewTopicID(), Index: 1})))
			for _, checkpoint := range d.Checkpoints() {
				checkpoint.Set(key, 32)
				require.NoError(t, checkpoint.WriteChanges())
			}
			require.NoError(t, WriteCleanStop(fs, d.Path, epoch))
			fs.SetInjector(func(op disktest.Op) error {
				if op.Kind == disktest.OpReadAt && slices.Contains(c.unreadable, path.Base(op.Name)) {
					return syscall.EIO
				}
				return nil
			})

			d, err = load()
			if c.refused {
				require.ErrorContains(t, err, "deleted records could be served again")
				return
			}
			require.NoError(t, err)
			require.EqualValues(t, 32, d.Starts.All()[key])
			require.Equal(t, c.point, d.Recovery.All()[key])
			require.Equal(t, c.mark, d.Marks.All()[key])
			require.Equal(t, c.unclean, !d.Clean)
		})
	}
}
