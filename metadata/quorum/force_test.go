package quorum_test

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/quorum"
)

func openStopped(t *testing.T, fs disk.FS, id string) (*quorum.Quorum, *counter) {
	t.Helper()
	c, err := openCounter(fs, dir)
	require.NoError(t, err)
	q, err := quorum.Open(quorum.Config{FS: fs, Dir: dir, ID: id, Machine: c})
	require.NoError(t, err)
	return q, c
}

func force(t *testing.T, q *quorum.Quorum) {
	t.Helper()
	require.NoError(t, q.Force(time.Now(), func(uint64, uint64) ([]byte, error) { return []byte("forced"), nil }))
	require.NoError(t, q.Close())
}

func readLog(t *testing.T, q *quorum.Quorum) (servers []quorum.Server, unapplied []string) {
	t.Helper()
	stored, err := q.ReadLog(func(_, _ uint64, data []byte) error {
		unapplied = append(unapplied, string(data))
		return nil
	})
	require.NoError(t, err)
	return stored.Servers, unapplied
}

// withoutMajority returns the disk of a server whose only fellow voter never ran.
func withoutMajority(t *testing.T) *disktest.Crash {
	fs := disktest.NewCrash(1)
	q, _ := mustStart(t, fs, nil)
	require.NoError(t, lead(q))
	propose(t, q, "in the snapshot")
	require.NoError(t, q.Snapshot())
	propose(t, q, "in the log")
	_ = q.AddVoter("2-b") // the log has the entry, whether or not it commits
	require.NoError(t, q.Close())
	return fs
}

func TestAPowerLossLeavesTheOldQuorumOrTheForcedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := withoutMajority(t)
		var left []*disktest.Crash
		var watching atomic.Bool
		var mu sync.Mutex // Pebble reads in the background
		q, _ := openStopped(t, disktest.NewFault(fs, func(op disktest.Op) error {
			mu.Lock()
			defer mu.Unlock()
			for seed := uint64(0); seed < 3 && watching.Load(); seed++ {
				left = append(left, fs.Clone(rand.New(rand.NewPCG(uint64(op.Index), seed))))
			}
			return nil
		}), "1-a")
		watching.Store(true)
		require.NoError(t, q.Force(time.Now(), func(uint64, uint64) ([]byte, error) { return []byte("forced"), nil }))
		mu.Lock()
		watching.Store(false)
		left = append(left, fs.CloneSynced())
		mu.Unlock()
		require.NoError(t, q.Close())

		var sizes []int
		for _, fs := range left {
			q, c := openStopped(t, fs, "1-a")
			servers, unapplied := readLog(t, q)
			sizes = append(sizes, len(servers))
			if len(servers) == 1 {
				require.Equal(t, []string{"in the snapshot", "in the log", "forced"}, c.commands())
				require.NoError(t, q.Start())
				require.NoError(t, lead(q))
				require.Greater(t, q.Term(), uint64(1000))
			} else {
				require.Equal(t, []string{"in the snapshot"}, c.commands())
				require.Equal(t, []string{"in the log"}, unapplied)
			}
			require.NoError(t, q.Close())
		}
		require.Equal(t, 2, sizes[0])
		require.Equal(t, 1, sizes[len(sizes)-1], "Force must sync")
	})
}

// The observer is killed with a snapshot whose checkpoint is ahead of its index, before the log has continued.
func TestForceAfterAReceivedSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		var leader *quorum.Quorum
		leader, written := mustStart(t, disktest.NewCrash(1), func(cfg *quorum.Config) {
			cfg.Streams, cfg.Limits = n.port("1-a"), quorum.DefaultRaftLogLimits
			cfg.Limits.TrailingEntries = 5
			cfg.Machine = interrupted{cfg.Machine, func() { propose(t, leader, "during") }}
		})
		require.NoError(t, lead(leader))
		for i := range 20 {
			propose(t, leader, fmt.Sprint(i))
		}
		require.NoError(t, leader.Snapshot())
		fs := disktest.NewCrash(2)
		require.NoError(t, disk.EnsureDir(fs, dir))
		copied, err := openCounter(fs, dir)
		require.NoError(t, err)
		var killed atomic.Pointer[disktest.Crash]
		machine := interrupted{copied, func() { killed.CompareAndSwap(nil, fs.Kill()) }}
		observer, err := quorum.Open(quorum.Config{FS: fs, Dir: dir, ID: "2-b", Machine: machine, Streams: n.port("2-b")})
		require.NoError(t, err)
		require.NoError(t, observer.Start())
		require.NoError(t, leader.AddObserver("2-b"))
		time.Sleep(time.Second)
		require.NoError(t, observer.Close())
		require.NoError(t, leader.Close())

		q, _ := openStopped(t, killed.Load(), "2-b")
		force(t, q)
		q, c := openStopped(t, killed.Load(), "2-b")
		defer q.Close()
		require.NoError(t, q.Start())
		require.NoError(t, lead(q))
		propose(t, q, "after")
		require.Equal(t, append(written.commands(), "forced", "after"), c.commands())
		time.Sleep(time.Minute) // for the leader's goroutines that only wait for a timer
	})
}
