package disks

import (
	"context"
	"log"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"strandline/integration/kit"
)

// volumeVariable makes the test binary serve volumeFile in the folder that it names, and run no test.
const (
	volumeVariable = "TEST_SERVE_VOLUME"
	volumeFile     = "volume"
)

func init() {
	if dir := os.Getenv(volumeVariable); dir != "" {
		servePacedFile(dir)
	}
}

// servePacedFile runs until the process is killed.
func servePacedFile(dir string) {
	root, file := new(fs.Inode), &pacedFile{content: make([]byte, volumeBytes)}
	server, err := fs.Mount(dir, root, &fs.Options{
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true,
			MaxBackground:     4 * queuedRequests,
			ExtraCapabilities: fuse.CAP_ASYNC_DIO,
		},
		OnAdd: func(ctx context.Context) {
			root.AddChild(volumeFile, root.NewPersistentInode(ctx, file, fs.StableAttr{}), false)
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	server.Wait()
	os.Exit(0)
}

// pacedFile is a file in memory that serves its requests in order, with one limit for reads and writes.
type pacedFile struct {
	fs.Inode
	content []byte

	mu        sync.Mutex
	busyUntil time.Time
}

// awaitTurn returns when the volume has served a request of that size.
func (f *pacedFile) awaitTurn(bytes int) {
	f.mu.Lock()
	if now := time.Now(); f.busyUntil.Before(now) {
		f.busyUntil = now
	}
	f.busyUntil = f.busyUntil.Add(time.Duration(bytes) * time.Second / volumeBytesPerSecond)
	served := f.busyUntil
	f.mu.Unlock()
	kit.Pause(time.Until(served))
}

func (f *pacedFile) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Size = volumeBytes
	return fs.OK
}

func (f *pacedFile) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES, fs.OK
}

func (f *pacedFile) Read(_ context.Context, _ fs.FileHandle, into []byte, at int64) (fuse.ReadResult, syscall.Errno) {
	f.awaitTurn(len(into))
	return fuse.ReadResultData(into[:copy(into, f.content[at:])]), fs.OK
}

func (f *pacedFile) Write(_ context.Context, _ fs.FileHandle, data []byte, at int64) (uint32, syscall.Errno) {
	f.awaitTurn(len(data))
	return uint32(copy(f.content[at:], data)), fs.OK
}

func (f *pacedFile) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return fs.OK }
