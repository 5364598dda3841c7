package quorum_test

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/quorum"
)

// interrupted is a machine that calls before ahead of a checkpoint or a restore.
type interrupted struct {
	quorum.Machine
	before func()
}

func (i interrupted) Checkpoint(dir string) (uint64, error) {
	i.before()
	return i.Machine.Checkpoint(dir)
}

func (i interrupted) Restore(dir string) error {
	i.before()
	return i.Machine.Restore(dir)
}

// lossyPort loses the answers on the connections that are open when broken turns true.
type lossyPort struct {
	*port
	broken func() bool
}

type lossyConn struct {
	net.Conn
	broken func() bool
}

func (p lossyPort) Accept() (net.Conn, error) {
	c, err := p.port.Accept()
	if err != nil || p.broken() {
		return c, err
	}
	return lossyConn{c, p.broken}, nil
}

func (c lossyConn) Write(b []byte) (int, error) {
	if c.broken() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// The checkpoint is ahead of its snapshot, and the first answer after it is lost (Q7).
func TestInterruptedInstall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		var leader *quorum.Quorum
		leader, written := mustStart(t, disktest.NewCrash(1), func(cfg *quorum.Config) {
			cfg.Streams, cfg.Limits = n.port("1-a"), quorum.DefaultRaftLogLimits
			cfg.Limits.TrailingEntries = 5
			cfg.Machine = interrupted{cfg.Machine, func() { propose(t, leader, "during") }}
		})
		defer leader.Close()
		require.NoError(t, lead(leader))
		for i := range 20 {
			propose(t, leader, fmt.Sprint(i))
		}
		index := leader.Status().LastIndex
		require.NoError(t, leader.Snapshot())

		fs := disktest.NewCrash(2)
		require.NoError(t, disk.EnsureDir(fs, dir))
		copied, err := openCounter(fs, dir)
		require.NoError(t, err)
		var killed atomic.Pointer[disktest.Crash]
		var observer *quorum.Quorum
		observer, err = quorum.Open(quorum.Config{
			FS:      fs,
			Dir:     dir,
			ID:      "2-b",
			Machine: interrupted{copied, func() { killed.CompareAndSwap(nil, fs.Kill()) }},
			Streams: lossyPort{n.port("2-b"), func() bool { return observer.Status().LastIndex > index }},
		})
		require.NoError(t, err)
		defer observer.Close()
		require.NoError(t, observer.Start())
		require.NoError(t, leader.AddObserver("2-b"))
		time.Sleep(time.Second)
		propose(t, leader, "after")
		time.Sleep(time.Second)
		require.Equal(t, written.commands(), copied.commands())

		copied, err = openCounter(killed.Load(), dir)
		require.NoError(t, err)
		reopened, err := quorum.Open(quorum.Config{FS: killed.Load(), Dir: dir, ID: "2-b", Machine: copied})
		require.NoError(t, err)
		require.Contains(t, copied.commands(), "during")
		require.NoError(t, reopened.Close())
	})
}
