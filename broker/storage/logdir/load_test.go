package logdir

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk"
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

// An internal topic takes no DeleteRecords, so a start offset that is too low revives nothing.
func TestLoadLowersARaisedStartOfAnInternalTopic(t *testing.T) {
	const writtenAt = 10
	fs, key := initialised(t), Key{"__consumer_offsets", 0}
	loader := Loader{
		FS:                 fs,
		Logger:             slog.New(slog.DiscardHandler),
		LastRun:            writtenAt + 1,
		LastRunKeptCopies:  true,
		Index:              func() uint64 { return writtenAt },
		StartsByCheckpoint: func(cluster.TopicPartition) bool { return false },
	}
	load := func() *Dir {
		dirs, err := Open(dirsConfig(fs, twoDirs...))
		require.NoError(t, err)
		defer func() { require.NoError(t, dirs.Close()) }()
		require.NoError(t, loader.Load(dirs.Listed[0], fs))
		return dirs.Listed[0]
	}
	d := load()
	require.NoError(t, MakeFolder(fs, d.NewFolder(key, PartitionMeta{Topic: cluster.NewTopicID(), Index: 1})))
	d.Starts.Set(key, 0)
	require.NoError(t, d.Starts.WriteChanges())
	require.NoError(t, disk.WriteFileAtomic(fs, d.Starts.name, []byte("0\n1\n__consumer_offsets 0 8\n")))
	require.Equal(t, map[Key]cluster.Offset{key: 0}, load().Starts.All())
}

func TestLoadJudgesRecoveryPointsByTheirCopy(t *testing.T) {
	const writtenAt = 10
	key := Key{"t", 0}
	for name, c := range map[string]struct {
		text    string
		lastRun cluster.BrokerEpoch
		want    cluster.Offset
	}{
		"a current copy lowers a wrong digit":   {text: "0\n1\nt 0 82\n", lastRun: writtenAt, want: 32},
		"a current copy replaces garbage":       {text: "garbage", lastRun: writtenAt, want: 32},
		"a removed entry stays removed":         {text: "0\n0\n", lastRun: writtenAt},
		"a stale copy does not replace garbage": {text: "garbage", lastRun: writtenAt + 1},
	} {
		t.Run(name, func(t *testing.T) {
			fs := initialised(t)
			loader := Loader{
				FS:                 fs,
				Logger:             slog.New(slog.DiscardHandler),
				LastRun:            c.lastRun,
				Index:              func() uint64 { return writtenAt },
				StartsByCheckpoint: func(cluster.TopicPartition) bool { return true },
			}
			load := func() *Dir {
				dirs, err := Open(dirsConfig(fs, twoDirs...))
				require.NoError(t, err)
				defer func() { require.NoError(t, dirs.Close()) }()
				require.NoError(t, loader.Load(dirs.Listed[0], fs))
				return dirs.Listed[0]
			}
			d := load()
			d.Recovery.Set(key, 32)
			require.NoError(t, d.Recovery.WriteChanges())
			require.NoError(t, disk.WriteFileAtomic(fs, d.Recovery.name, []byte(c.text)))

			point, _ := load().HadRecords(key)
			require.Equal(t, c.want, point)
		})
	}
}
