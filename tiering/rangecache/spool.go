package rangecache

import (
	"errors"
	"fmt"
	"io"

	"strandline/internal/disk"
)

const (
	// spoolMemoryBytes is how much a Spool holds before it needs a file.
	spoolMemoryBytes = 4 << 20
	// spoolRoomBytes is the room that a Spool asks for beyond one write, so that it need not ask for each.
	spoolRoomBytes = 16 << 20
	// spoolReserveMin stays free even with a smaller reserve, because several Spools may count on the same room.
	spoolReserveMin = 16 << 20
)

// ErrSpool marks the errors of a Spool's file, and the failed reads of a file from CreateGuarded.
var ErrSpool = errors.New("temporary file in remote.cache.dir")

// Spool holds bytes that their writer can do without: the first in memory, and the rest in a temporary file. Like the
// cache's own files, it fails rather than cut into the disk's reserve (C8) or wait for a hanging disk (C13). After the
// last Write, ReadAt is safe for concurrent use. After a failed Write, only Close may be called.
type Spool struct {
	cache     *Cache
	makeRoom  func(freeBytes int64)
	head      []byte
	file      disk.File // nil while head has everything
	fileBytes int64
}

// NewSpool returns an empty Spool, without touching the disk. If the cache's own files cannot make room for it, the
// Spool calls makeRoom, which tries to raise the disk's free space to freeBytes.
func (c *Cache) NewSpool(makeRoom func(freeBytes int64)) *Spool {
	return &Spool{cache: c, makeRoom: makeRoom}
}

// Write appends p.
func (s *Spool) Write(p []byte) (int, error) {
	if s.file == nil && len(s.head)+len(p) <= spoolMemoryBytes {
		s.head = append(s.head, p...)
		return len(p), nil
	}
	if err := s.appendToFile(p); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrSpool, err)
	}
	return len(p), nil
}

func (s *Spool) appendToFile(p []byte) error {
	if err := s.ensureRoom(int64(len(p))); err != nil {
		return err
	}
	if s.file == nil {
		file, err := s.cache.CreateGuarded(Scratch{FS: s.cache.cfg.FS, Dir: s.cache.cfg.Dir}, 0)
		if err != nil {
			return err
		}
		s.file = file
	}
	n, err := s.file.WriteAt(p, s.fileBytes)
	s.fileBytes += int64(n)
	return err
}

// ensureRoom returns nil once the disk can take a write and keep its reserve.
func (s *Spool) ensureRoom(size int64) error {
	c := s.cache
	needed := max(c.cfg.ReservedBytes, spoolReserveMin) + size
	missing, err := s.missingBytes(needed)
	if missing > 0 {
		c.evictFiles(missing+spoolRoomBytes, 0)
		missing, err = s.missingBytes(needed)
	}
	if missing > 0 {
		// If this is late, it may still have freed enough.
		_ = c.makingRoom.run(func() error {
			s.makeRoom(needed + spoolRoomBytes)
			return nil
		}, nil)
		missing, err = s.missingBytes(needed)
	}
	if missing > 0 {
		return errors.New("the disk has no room to spare")
	}
	return err
}

// missingBytes returns by how much the disk's free space falls short, or 0 with an error.
func (s *Spool) missingBytes(needed int64) (int64, error) {
	usage, err := s.cache.DiskUsage()
	if err != nil {
		return 0, err
	}
	return needed - usage.FreeBytes, nil
}

// ReadAt implements io.ReaderAt.
func (s *Spool) ReadAt(p []byte, off int64) (int, error) {
	headBytes := int64(len(s.head))
	n := copy(p, s.head[min(off, headBytes):])
	if n == len(p) {
		return n, nil
	}
	if s.file == nil {
		return n, io.EOF
	}
	fromFile, err := s.file.ReadAt(p[n:], max(0, off-headBytes))
	return n + fromFile, err
}

// Close frees the file's space, if need be once the disk answers again.
func (s *Spool) Close() {
	if s.file != nil {
		_ = s.file.Close()
	}
}
