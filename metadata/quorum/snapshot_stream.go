package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"strings"

	"strandline/internal/disk"
)

const (
	streamMagic = "SLsnap01"
	// snapshotHeaderFixedBytes is the size of the fixed part of the snapshot stream's header. Each file adds its name and
	// streamHeaderBytesPerFile more bytes to the header.
	snapshotHeaderFixedBytes = 8 + 8 + 4
	streamHeaderBytesPerFile = 2 + 8
	// maxSnapshotFiles bounds the file count in a header.
	maxSnapshotFiles = 1 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var (
	errStreamMagic             = errors.New("not a snapshot, or one of a newer format")
	errInvalidSnapshotFileName = errors.New("file name is not allowed")
	errTooManySnapshotFiles    = errors.New("too many files")
	errStreamCRC               = errors.New("checksum does not match")
	errStreamTruncated         = errors.New("snapshot is cut short")
	errStreamTrailingBytes     = errors.New("bytes after the end")
)

// snapshotFile is one file of a checkpoint.
type snapshotFile struct {
	Name  string
	Bytes int64
}

func encodeSnapshotHeader(appliedIndex uint64, files []snapshotFile) []byte {
	b := append([]byte(nil), streamMagic...)
	b = binary.LittleEndian.AppendUint64(b, appliedIndex)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(files)))
	for _, f := range files {
		b = binary.LittleEndian.AppendUint16(b, uint16(len(f.Name)))
		b = append(b, f.Name...)
		b = binary.LittleEndian.AppendUint64(b, uint64(f.Bytes))
	}
	return b
}

// snapshotStreamSize is the length of the stream of these files.
func snapshotStreamSize(files []snapshotFile) int64 {
	n := int64(len(encodeSnapshotHeader(0, files))) + 4
	for _, f := range files {
		n += f.Bytes
	}
	return n
}

// snapshotStreamReader makes a checkpoint folder into a stream, one file open at a time.
type snapshotStreamReader struct {
	fs    disk.FS
	dir   string
	files []snapshotFile // the files that are still to be read

	pending []byte // header or checksum, not yet read
	file    disk.File
	left    int64 // unread bytes of the current file
	at      int64 // position in the current file
	crc     uint32
	ended   bool
}

func newSnapshotStreamReader(fs disk.FS, dir string, appliedIndex uint64, files []snapshotFile) *snapshotStreamReader {
	return &snapshotStreamReader{fs: fs, dir: dir, files: files, pending: encodeSnapshotHeader(appliedIndex, files)}
}

func (r *snapshotStreamReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for len(r.pending) == 0 && r.left == 0 {
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	if len(r.pending) > 0 {
		n := copy(p, r.pending)
		r.pending = r.pending[n:]
		r.crc = crc32.Update(r.crc, castagnoli, p[:n])
		return n, nil
	}
	n, err := r.file.ReadAt(p[:min(int64(len(p)), r.left)], r.at)
	r.at, r.left = r.at+int64(n), r.left-int64(n)
	r.crc = crc32.Update(r.crc, castagnoli, p[:n])
	if errors.Is(err, io.EOF) {
		err = nil
		if n == 0 {
			err = &CorruptError{Name: r.file.Name(), Position: r.at, Cause: errStreamTruncated}
		}
	}
	return n, err
}

// next goes on to the next file, the checksum, or the end.
func (r *snapshotStreamReader) next() error {
	if err := r.Close(); err != nil {
		return err
	}
	switch {
	case len(r.files) > 0:
		f, err := r.fs.OpenReadOnly(path.Join(r.dir, r.files[0].Name))
		if err != nil {
			return err
		}
		r.file = f
		r.at = 0
		r.left = r.files[0].Bytes
		r.files = r.files[1:]
	case !r.ended:
		r.ended = true
		r.pending = binary.LittleEndian.AppendUint32(nil, r.crc)
	default:
		return io.EOF
	}
	return nil
}

// Close closes the file that is being read.
func (r *snapshotStreamReader) Close() error {
	if r.file == nil {
		return nil
	}
	f := r.file
	r.file = nil
	return f.Close()
}

// snapshotStreamWriter unpacks a snapshot stream into a checkpoint folder.
type snapshotStreamWriter struct {
	fs   disk.FS
	dir  string
	name string // the snapshot's name, for errors

	applied uint64
	files   []snapshotFile
	header  []byte // buffers the header until it is complete
	parsed  bool
	current int // index into files
	file    disk.File
	at      int64  // position in the current file
	tail    []byte // the checksum
	crc     uint32
	total   int64
}

func (w *snapshotStreamWriter) corrupt(cause error) error {
	return &CorruptError{Name: w.name, Position: w.total, Cause: cause}
}

func (w *snapshotStreamWriter) Write(p []byte) (int, error) {
	n := len(p)
	for len(p) > 0 {
		used, err := w.write(p)
		if err != nil {
			return n - len(p), err
		}
		w.total += int64(used)
		p = p[used:]
	}
	return n, nil
}

func (w *snapshotStreamWriter) write(p []byte) (used int, err error) {
	if !w.parsed {
		// The header is small; byte by byte is simple enough.
		w.header = append(w.header, p[0])
		w.crc = crc32.Update(w.crc, castagnoli, p[:1])
		return 1, w.parseHeader()
	}
	if err := w.advanceToIncompleteFile(); err != nil {
		return 0, err
	}
	if w.current == len(w.files) {
		if len(w.tail) == 4 {
			return 0, w.corrupt(errStreamTrailingBytes)
		}
		used = min(len(p), 4-len(w.tail))
		w.tail = append(w.tail, p[:used]...)
		return used, nil
	}
	used = int(min(int64(len(p)), w.files[w.current].Bytes-w.at))
	if _, err := w.file.WriteAt(p[:used], w.at); err != nil {
		return 0, err
	}
	w.crc = crc32.Update(w.crc, castagnoli, p[:used])
	w.at += int64(used)
	return used, nil
}

// advanceToIncompleteFile closes files that are complete and opens the next one that is not.
func (w *snapshotStreamWriter) advanceToIncompleteFile() error {
	for w.current < len(w.files) {
		if w.file == nil {
			f, err := w.fs.Create(path.Join(w.dir, w.files[w.current].Name))
			if err != nil {
				return err
			}
			w.file, w.at = f, 0
		}
		if w.at < w.files[w.current].Bytes {
			return nil
		}
		if err := errors.Join(w.file.SyncData(), w.file.Close()); err != nil {
			return err
		}
		w.file = nil
		w.current++
	}
	return nil
}

// parseHeader parses the header bytes received so far, and notes when the header is complete.
func (w *snapshotStreamWriter) parseHeader() error {
	b := w.header
	if n := min(len(b), len(streamMagic)); string(b[:n]) != streamMagic[:n] {
		return w.corrupt(errStreamMagic)
	}
	if len(b) < snapshotHeaderFixedBytes {
		return nil
	}
	count := binary.LittleEndian.Uint32(b[16:])
	if count > maxSnapshotFiles {
		return w.corrupt(errTooManySnapshotFiles)
	}
	// Skip the header entries of the files that have already been parsed.
	b = b[snapshotHeaderFixedBytes+w.parsedFileEntriesBytes():]
	if uint32(len(w.files)) < count {
		if len(b) < 2 || len(b) < streamHeaderBytesPerFile+int(binary.LittleEndian.Uint16(b)) {
			return nil
		}
		n := int(binary.LittleEndian.Uint16(b))
		f := snapshotFile{Name: string(b[2 : 2+n]), Bytes: int64(binary.LittleEndian.Uint64(b[2+n:]))}
		if !isSafeFileName(f.Name) || f.Bytes < 0 {
			return w.corrupt(fmt.Errorf("%w: %q, %d bytes", errInvalidSnapshotFileName, f.Name, f.Bytes))
		}
		w.files = append(w.files, f)
	}
	if uint32(len(w.files)) == count {
		w.applied = binary.LittleEndian.Uint64(w.header[8:])
		w.parsed = true
	}
	return nil
}

func (w *snapshotStreamWriter) parsedFileEntriesBytes() int {
	n := 0
	for _, f := range w.files {
		n += streamHeaderBytesPerFile + len(f.Name)
	}
	return n
}

// isSafeFileName rejects a file name that could point outside the folder.
func isSafeFileName(name string) bool {
	return name != "" && name != "." && name != ".." && !strings.ContainsAny(name, "/\\\x00")
}

// finish checks that the stream was whole and makes the folder durable.
func (w *snapshotStreamWriter) finish() error {
	if !w.parsed {
		return w.corrupt(errStreamTruncated)
	}
	if err := w.advanceToIncompleteFile(); err != nil {
		return err
	}
	if len(w.tail) < 4 {
		return w.corrupt(errStreamTruncated)
	}
	if binary.LittleEndian.Uint32(w.tail) != w.crc {
		return w.corrupt(errStreamCRC)
	}
	return w.fs.SyncDir(w.dir)
}

// abort closes the file that is being written.
func (w *snapshotStreamWriter) abort() error {
	if w.file == nil {
		return nil
	}
	f := w.file
	w.file = nil
	return f.Close()
}
