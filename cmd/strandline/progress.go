package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"strandline/cmd/units"
)

const (
	// progressDelay keeps the bar away from short jobs.
	progressDelay    = time.Second
	progressInterval = 200 * time.Millisecond
	progressCells    = 20
	eraseLine        = "\r\x1b[K"
)

// progress is a one-line progress bar. It draws only on a terminal, and only after
// progressDelay. Its methods are safe for concurrent use.
//
//	bar := startProgress(os.Stderr, "object", totalBytes)
//	defer bar.stop()
//	bar.add(1, size)
type progress struct {
	unit                string
	items, bytes, total atomic.Int64
	// stop erases the bar and ends its goroutine. Later calls do nothing.
	stop func()

	mu    sync.Mutex
	out   io.Writer
	drawn bool
}

// startProgress starts a bar on out. unit is the singular name of the items. A
// totalBytes of 0 means that the total is unknown: the bar then shows only counts.
func startProgress(out *os.File, unit string, totalBytes int64) *progress {
	columns := terminalColumns(out)
	if os.Getenv("TERM") == "dumb" {
		columns = 0
	}
	return newProgress(out, columns, unit, totalBytes)
}

// terminalColumns returns the width of a terminal, or 0 if f is not a terminal.
func terminalColumns(f *os.File) int {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	switch {
	case err != nil:
		return 0
	case size.Col == 0:
		return 80
	}
	return int(size.Col)
}

// newProgress starts a bar of the given width. With 0 columns it never draws.
func newProgress(out io.Writer, columns int, unit string, totalBytes int64) *progress {
	p := &progress{out: out, unit: unit, stop: func() {}}
	p.total.Store(totalBytes)
	if columns == 0 {
		return p
	}
	began, done := time.Now(), make(chan struct{})
	var drawing sync.WaitGroup
	drawing.Go(func() {
		for wait := progressDelay; ; wait = progressInterval {
			select {
			case <-done:
				return
			case <-time.After(wait):
			}
			line := p.line(time.Since(began))
			p.mu.Lock()
			fmt.Fprint(p.out, eraseLine, line[:min(len(line), columns-1)])
			p.drawn = true
			p.mu.Unlock()
		}
	})
	p.stop = sync.OnceFunc(func() {
		close(done)
		drawing.Wait()
		_, _ = p.Write(nil)
	})
	return p
}

// add counts finished work.
func (p *progress) add(items, bytes int64) {
	p.items.Add(items)
	p.bytes.Add(bytes)
}

// Write erases the bar and prints whole lines. The bar returns below them.
func (p *progress) Write(lines []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.drawn {
		fmt.Fprint(p.out, eraseLine)
		p.drawn = false
	}
	return p.out.Write(lines)
}

func (p *progress) line(elapsed time.Duration) string {
	bytes, total := p.bytes.Load(), p.total.Load()
	counts := fmt.Sprintf("%s, %s, %s/s", counted(p.items.Load(), p.unit), sizeText(bytes), sizeText(int64(float64(bytes)/elapsed.Seconds())))
	if total <= 0 {
		return counts
	}
	share := min(float64(bytes)/float64(total), 1)
	line := fmt.Sprintf("[%-*s] %3d%% %s", progressCells, strings.Repeat("=", int(share*progressCells)), int(100*share), counts)
	if share >= 0.001 {
		line += fmt.Sprintf(", %s left", time.Duration(float64(elapsed)*(1-share)/share).Round(time.Second))
	}
	return line
}

// sizeText formats a number of bytes with a binary unit.
func sizeText(bytes int64) string { return units.Bytes(bytes) }
