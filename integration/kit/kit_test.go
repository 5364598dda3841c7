package kit

import (
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// changing calls afterListing between the listing of a folder and its use.
type changing struct {
	fs.FS
	afterListing func()
}

func (c changing) ReadDir(name string) ([]fs.DirEntry, error) {
	defer c.afterListing()
	return fs.ReadDir(c.FS, name)
}

func TestFilesMayLeaveDuringAWalk(t *testing.T) {
	dir, file := t.TempDir(), &fstest.MapFile{Data: []byte("abc")}
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{"a.log": file, "b/a.log": file, "c/a.log": file, "c/a.index": file}))
	sizes, err := fileSizes(changing{os.DirFS(dir), func() {
		require.NoError(t, os.RemoveAll(filepath.Join(dir, "a.log")))
		require.NoError(t, os.RemoveAll(filepath.Join(dir, "b")))
	}}, ".log")
	require.NoError(t, err)
	require.Equal(t, map[string]int64{"c/a.log": 3}, sizes)
	require.Empty(t, Files(t, filepath.Join(dir, "b"), ""))
}

// recorder keeps failures instead of failing the test.
type recorder struct {
	testing.TB
	said string
}

func (r *recorder) Errorf(format string, args ...any) { r.said += fmt.Sprintf(format, args...) }
func (r *recorder) Fatalf(format string, args ...any) { r.Errorf(format, args...); r.FailNow() }
func (r *recorder) FailNow()                          { runtime.Goexit() }

// failureOf runs a test body that must be ended early, and returns its messages.
func failureOf(t *testing.T, body func(testing.TB)) string {
	r := &recorder{TB: t}
	var wg sync.WaitGroup
	wg.Go(func() { body(r); t.Error("the test went on") })
	wg.Wait()
	return r.said
}

func TestPanicsFailOneTest(t *testing.T) {
	require.Contains(t, failureOf(t, func(t testing.TB) {
		Eventually(t, time.Second, "done", func() bool { panic("in a condition") })
	}), "in a condition")
	require.Contains(t, failureOf(t, func(t testing.TB) {
		w := NewWorkers(t)
		w.Go(func() { panic("in a worker") })
		w.Wait()
	}), "in a worker")
}

func TestEventuallyPollsOnceAfterItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		polls := 0
		require.Equal(t, "not within 1s: done", failureOf(t, func(t testing.TB) {
			Eventually(t, time.Second, "done", func() bool { polls++; time.Sleep(time.Minute); return false })
		}))
		require.Equal(t, 2, polls)
	})
}

func TestReservedAddressCanBeListenedOn(t *testing.T) {
	addr := FreeAddr(t)
	for range 2 {
		_, err := net.Dial("tcp", addr)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		ln, err := net.Listen("tcp", addr)
		require.NoError(t, err)
		require.NoError(t, ln.Close())
	}
}
