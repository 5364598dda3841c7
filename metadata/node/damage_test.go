package node_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/node"
	"strandline/metadata/request"
)

// replaceFiles replaces the files below a folder whose names contain a word. Their hard links keep the old contents.
func replaceFiles(t *testing.T, fs disk.FS, folder, word string, change func([]byte) []byte) {
	names, _ := fs.List(folder) // a file has none
	for _, name := range names {
		file := path.Join(folder, name)
		if !strings.Contains(name, word) {
			replaceFiles(t, fs, file, word, change)
			continue
		}
		data, err := disk.ReadFile(fs, file)
		require.NoError(t, err)
		require.NoError(t, disk.WriteFileAtomic(fs, file, change(data)))
	}
}

// The remedy for a damaged state keeps every topic, also once snapshots have replaced the beginning of the Raft log.
func TestDamagedState(t *testing.T) {
	flip := func(data []byte) []byte {
		data[20] ^= 1
		return data
	}
	garble := func([]byte) []byte { return []byte("garbage\n") }
	for name, c := range map[string]struct {
		folder, files string
		change        func([]byte) []byte
	}{
		"pointer":              {"/m/state", "current", garble},
		"a bit of a table":     {"/m/state", ".sst", flip},
		"a whole table":        {"/m/state", ".sst", garble},
		"manifest":             {"/m/state", "MANIFEST", garble},
		"options":              {"/m/state", "OPTIONS", garble},
		"the snapshot's table": {dir, ".sst", flip},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const topics = 60
				fs := disktest.NewCrash(1)
				cfg := small(nodeConfig(t, fs))
				n, err := start(t, cfg, "")
				require.NoError(t, err)
				register(t, n)
				for i := range topics {
					create(t, n, fmt.Sprint("t", i))
					synctest.Wait()
				}
				id := n.ClusterID()
				require.NoError(t, n.Close())
				snapshots, err := fs.List(dir + "/snapshots")
				require.NoError(t, err)
				require.NotEmpty(t, snapshots)
				replaceFiles(t, fs, c.folder, c.files, c.change)
				_, err = start(t, cfg, id)
				require.ErrorIs(t, err, node.ErrDamaged)
				require.ErrorContains(t, err, "run: mv /m/state /m/state.damaged")
				require.NotContains(t, err.Error(), "detail carrier")

				require.NoError(t, fs.Rename("/m/state", "/m/state.damaged"))
				n, err = start(t, cfg, id)
				if c.folder == dir {
					require.ErrorContains(t, err, "restore this directory from a backup")
					return
				}
				require.NoError(t, err)
				require.Equal(t, topics, n.Image().TopicCount())
				require.NoError(t, n.Close())
			})
		})
	}
}

// A start does not read the catalog's segments, which fill most of the table here.
func TestDamageThatTheStartDoesNotReadLogsTheRemedy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const segments = 300
		fs := disktest.NewCrash(1)
		n := mustStart(t, fs)
		register(t, n)
		tp := cluster.TopicPartition{Topic: create(t, n, "t").ID}
		for o := range cluster.Offset(segments) {
			id := cluster.NewSegmentID()
			submit[any](
				t,
				n,
				request.StartSegment{Partition: tp, Span: span(id, o, o+1), Deadline: time.Now().Add(time.Hour)},
			)
			submit[any](t, n, request.PublishSegment{Partition: tp, ID: id, Object: object})
		}
		require.NoError(t, n.Close())
		require.NoError(t, mustStart(t, fs).Close()) // writes the table
		replaceFiles(t, fs, "/m/state", ".sst", func(data []byte) []byte {
			data[len(data)/4] ^= 1
			return data
		})

		var log bytes.Buffer
		cfg := nodeConfig(t, fs)
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		n, err := start(t, cfg, "")
		require.NoError(t, err)
		_, _, err = n.Catalog().Snapshot(tp, 0)
		require.ErrorContains(t, err, ".sst")
		require.NoError(t, n.Close())
		require.Equal(t, 1, strings.Count(log.String(), "run: mv /m/state /m/state.damaged"))
		require.NotContains(t, log.String()+err.Error(), "detail carrier")
	})
}
