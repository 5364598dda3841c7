package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

// verdict is a Verifier that reads its region, and returns err.
type verdict struct{ err error }

func (v verdict) Verify(r disk.Region) error {
	_, err := r.ReadAt(make([]byte, r.Bytes), 0)
	return errors.Join(err, v.err)
}

var errBadBlock = errors.New("bad block")

func (s *sharedFile) unverified(position, n int, err error) disk.Region {
	r := s.region(position, n)
	r.Verifier = verdict{err}
	return r
}

// addPartition adds an error code of 0, which a withdrawal turns into 6, and the records.
func addPartition(o *Out, regions ...disk.Region) error {
	w := Withdrawal{CodeAt: len(o.Buf), Code: 6}
	o.Buf = append(o.Buf, 0, 0)
	return o.AddRecords(regions, LocalTier, w)
}

// recordingConn takes all writes, and cannot use sendfile.
type recordingConn struct {
	net.Conn
	got bytes.Buffer
}

func (c *recordingConn) Write(b []byte) (int, error) { return c.got.Write(b) }

const frameHeaderBytes = 8

func TestCopyingSenderReadsOnceAndWithdrawsOnlyTheBadPartition(t *testing.T) {
	const size = 400_000
	for _, memoryShort := range []bool{false, true} {
		var bytesRead int64
		file := newSharedFile(t, disktest.NewFault(disk.OS(), func(op disktest.Op) error {
			if op.Kind == disktest.OpReadAt {
				bytesRead += op.Bytes
			}
			return nil
		}), filepath.Join(t.TempDir(), "f"), 3*size)
		var held int64
		wantRead := int64(4 * size)
		if memoryShort {
			held = verifiedCopiesBytesMax
			wantRead += 2 * size
		}
		verifiedCopiesBytes.Add(held)
		conn := &recordingConn{}
		s, _ := newSender(conn)
		o := s.NewOut()
		o.Begin(1, false)
		require.NoError(t, addPartition(o, file.unverified(0, size, nil)))
		require.NoError(t, addPartition(o, file.region(0, 10), file.unverified(0, size, nil),
			file.unverified(size, size, errBadBlock), file.unverified(0, 90, nil)))
		require.NoError(t, addPartition(o, file.unverified(2*size, size, nil)))
		o.End()
		require.NoError(t, s.Send(o))
		require.Zero(t, verifiedCopiesBytes.Add(-held))

		filler := make([]byte, 2*size+100)
		binary.BigEndian.PutUint32(filler[copy(filler, bytes.Repeat([]byte{0xff}, 8)):], uint32(len(filler)))
		want := slices.Concat([]byte{0, 0}, file.bytes[:size], []byte{0, 6}, filler, []byte{0, 0}, file.bytes[2*size:])
		require.True(t, bytes.Equal(want, conn.got.Bytes()[frameHeaderBytes:]))
		require.Equal(t, wantRead, bytesRead)
		file.done(t)
	}
}

func TestSmallRegionIsVerifiedAsItIsAdded(t *testing.T) {
	file := newSharedFile(t, disk.OS(), filepath.Join(t.TempDir(), "f"), 1000)
	s, _ := newSender(&recordingConn{})
	o := s.NewOut()
	o.Begin(1, false)
	require.NoError(t, addPartition(o, file.unverified(0, 1000, nil)))
	require.Equal(t, file.bytes, o.Buf[frameHeaderBytes+2:])
	require.ErrorIs(t, addPartition(o, file.unverified(0, 1000, errBadBlock)), ErrFailedCheck)
	require.Len(t, o.Buf, frameHeaderBytes+2+1000+2)
	file.done(t)
}

// These regions stand for pages that were as written at the lookup, and have left the page cache since.
func TestRegionThatFailsLateEndsTheConnection(t *testing.T) {
	const size = 2 * SendfileBytesMin
	for _, fs := range []disk.FS{disk.OS(), disktest.NewCrash(1)} {
		for _, copies := range []bool{false, true} {
			dir := t.TempDir()
			require.NoError(t, fs.MkdirAll(dir))
			file := newSharedFile(t, fs, filepath.Join(dir, "f"), size)
			server, client := tcpPair(t)
			var conn net.Conn = server
			if copies {
				conn = struct{ net.Conn }{server}
			}
			s, _ := newSender(conn)
			o := s.NewOut()
			o.Begin(1, false)
			require.NoError(t, o.AddRegion(file.unverified(0, size, errBadBlock), LocalTier))
			o.End()
			require.ErrorIs(t, s.Send(o), errBadBlock)
			require.NoError(t, server.Close())
			got, err := io.ReadAll(client)
			require.NoError(t, err)
			require.LessOrEqual(t, len(got), frameHeaderBytes)
			file.done(t)
		}
	}
}
