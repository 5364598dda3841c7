package disk

import (
	"bytes"
	"errors"
)

// MemoryFile returns a read-only file with the given content. It has no descriptor.
func MemoryFile(name string, data []byte) File { return memoryFile{data, name} }

type memoryFile struct {
	data []byte
	name string
}

var errReadOnly = errors.New("a file in memory is read-only")

func (m memoryFile) ReadAt(p []byte, off int64) (int, error) {
	return bytes.NewReader(m.data).ReadAt(p, off)
}
func (m memoryFile) WriteAt([]byte, int64) (int, error)  { return 0, errReadOnly }
func (m memoryFile) WriteV([][]byte, int64) (int, error) { return 0, errReadOnly }
func (m memoryFile) Truncate(int64) error                { return errReadOnly }
func (m memoryFile) SyncData() error                     { return nil }
func (m memoryFile) Size() (int64, error)                { return int64(len(m.data)), nil }
func (m memoryFile) Name() string                        { return m.name }
func (m memoryFile) Fd() (uintptr, bool)                 { return 0, false }
func (m memoryFile) Origin() *PageOrigin                 { return nil }
func (m memoryFile) Close() error                        { return nil }
func (m memoryFile) Preload(int64, int64)                {}
