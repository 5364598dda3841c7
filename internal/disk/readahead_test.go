package disk

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const mib = 1 << 20

// preloadCounter counts the bytes that a file is asked to load.
type preloadCounter struct {
	File
	bytes atomic.Int64
}

func (p *preloadCounter) Preload(_, n int64) { p.bytes.Add(n) }

func TestReadAhead(t *testing.T) {
	const reads = 40
	for name, c := range map[string]struct {
		readers, stride    int64
		pause              time.Duration
		aheadMin, aheadMax int64 // for each reader
	}{
		"a fast reader":   {1, mib, time.Millisecond, readAheadBytesMax / 2, readAheadBytesMax},
		"several readers": {3, mib, time.Millisecond, readAheadBytesMax / 2, readAheadBytesMax},
		"a slower reader": {1, mib, readAheadTime / 2, mib, 2 * mib},
		"a very slow one": {1, mib, time.Minute, 0, 0},
		"scattered reads": {1, 10 * mib, time.Millisecond, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				empty, err := OS().Create(t.TempDir() + "/f") // no byte of it is in the page cache
				require.NoError(t, err)
				f := &preloadCounter{File: empty}
				h := NewHandle(f, nil)
				var a ReadAhead
				for i := range int64(reads) {
					for reader := range c.readers {
						from := reader<<30 + i*c.stride
						cached, _ := a.Load(h, from, from+mib)
						require.False(t, cached)
						synctest.Wait()
					}
					time.Sleep(c.pause)
				}
				ahead := f.bytes.Load()/c.readers - reads*mib
				require.GreaterOrEqual(t, ahead, c.aheadMin)
				require.LessOrEqual(t, ahead, c.aheadMax)
				require.LessOrEqual(t, len(a.readers), readersPerFileMax)
				h.Release()
				require.False(t, h.Acquire(), "the loads have released the file")
			})
		})
	}
}

func TestReadAheadLeavesCachedFilesAlone(t *testing.T) {
	f := &preloadCounter{File: MemoryFile("f", nil)}
	var a ReadAhead
	cached, waited := a.Load(NewHandle(f, nil), 0, mib)
	require.True(t, cached)
	require.False(t, waited)
	require.Zero(t, f.bytes.Load())
	require.Empty(t, a.readers)
}

func TestReadAheadSeesAMissAnywhereInTheRange(t *testing.T) {
	file, err := OS().Create(t.TempDir() + "/f")
	require.NoError(t, err)
	h := NewHandle(file, nil)
	defer h.Release()
	_, err = file.WriteAt([]byte{1}, 4*mib-1) // the hole before it is not in the page cache
	require.NoError(t, err)
	cached, waited := new(ReadAhead).Load(h, 0, 4*mib)
	require.False(t, cached)
	require.True(t, waited)
}
