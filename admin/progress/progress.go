package progress

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"strandline/admin/output"
)

const (
	// progressDelay is the time before the bar appears, so that short jobs show none.
	progressDelay    = time.Second
	progressInterval = 200 * time.Millisecond
	progressCells    = 20
	eraseLine        = "\r\x1b[K"
)

// Bar is a one-line progress bar. It draws only on a terminal, and only after
// progressDelay. Its methods are safe for concurrent use.
//
//	bar := Start(os.Stderr, "object", totalBytes)
//	defer bar.Stop()
//	bar.Add(1, size)
type Bar struct {
	unit                string
	Items, Bytes, Total atomic.Int64
	// Stop erases the bar and ends its goroutine. Later calls do nothing.
	Stop func()

	mu    sync.Mutex
	out   io.Writer
	drawn bool
	// The bar stays away while a record's line is unfinished, and until a pipe's reader has had time to print.
	midLine    bool
	quietUntil time.Time
}

// Start starts a bar on out. unit is the singular name of the items. A
// totalBytes of 0 means that the total is unknown: the bar then shows only counts.
func Start(out *os.File, unit string, totalBytes int64) *Bar {
	columns := TerminalColumns(out)
	if os.Getenv("TERM") == "dumb" {
		columns = 0
	}
	return New(out, columns, unit, totalBytes)
}

// TerminalColumns returns the width of a terminal, or 0 if f is not a terminal.
func TerminalColumns(f *os.File) int {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	switch {
	case err != nil:
		return 0
	case size.Col == 0:
		return 80
	}
	return int(size.Col)
}

// StdoutForRecords returns standard output for records and schemas. A terminal gets them escaped, and a
// pipe or a file gets their exact bytes.
func StdoutForRecords() io.Writer {
	if TerminalColumns(os.Stdout) > 0 {
		return output.Verbatim
	}
	return os.Stdout
}

// New starts a bar of the given width. With 0 columns it never draws.
func New(out io.Writer, columns int, unit string, totalBytes int64) *Bar {
	p := &Bar{out: out, unit: unit, Stop: func() {}}
	p.Total.Store(totalBytes)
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
			if !p.midLine && !time.Now().Before(p.quietUntil) {
				fmt.Fprint(p.out, eraseLine, line[:min(len(line), columns-1)])
				p.drawn = true
			}
			p.mu.Unlock()
		}
	})
	p.Stop = sync.OnceFunc(func() {
		close(done)
		drawing.Wait()
		_, _ = p.Write(nil)
	})
	return p
}

// Add counts finished work.
func (b *Bar) Add(items, bytes int64) {
	b.Items.Add(items)
	b.Bytes.Add(bytes)
}

// Write erases the bar and prints whole lines. The bar is later redrawn below them.
func (b *Bar) Write(lines []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.erase()
	return output.NewMessageWriter(b.out).Write(lines)
}

func (b *Bar) erase() {
	if b.drawn {
		fmt.Fprint(b.out, eraseLine)
		b.drawn = false
	}
}

// StdoutForRecords is the function StdoutForRecords for a command that shows the bar meanwhile.
func (b *Bar) StdoutForRecords() io.Writer {
	if info, err := os.Stdout.Stat(); err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0 {
		return recordWriter{bar: b, out: os.Stdout, piped: true}
	}
	if TerminalColumns(os.Stdout) > 0 {
		return recordWriter{bar: b, out: output.Verbatim}
	}
	return os.Stdout
}

// recordWriter keeps a bar out of records that reach its terminal, directly or through another program.
type recordWriter struct {
	bar   *Bar
	out   io.Writer
	piped bool
}

func (w recordWriter) Write(text []byte) (int, error) {
	w.bar.mu.Lock()
	defer w.bar.mu.Unlock()
	w.bar.erase()
	n, err := w.out.Write(text)
	if w.piped {
		w.bar.quietUntil = time.Now().Add(progressDelay)
	} else if n > 0 {
		w.bar.midLine = text[n-1] != '\n'
	}
	return n, err
}

func (b *Bar) line(elapsed time.Duration) string {
	bytes, total := b.Bytes.Load(), b.Total.Load()
	counts := fmt.Sprintf("%s, %s, %s/s", output.Pluralize(b.Items.Load(), b.unit), output.SizeText(bytes),
		output.SizeText(int64(float64(bytes)/elapsed.Seconds())))
	if total <= 0 {
		return counts
	}
	share := min(float64(bytes)/float64(total), 1)
	line := fmt.Sprintf("[%-*s] %3d%% %s",
		progressCells, strings.Repeat("=", int(share*progressCells)), int(100*share), counts)
	if share >= 0.001 {
		line += fmt.Sprintf(", %s left", time.Duration(float64(elapsed)*(1-share)/share).Round(time.Second))
	}
	return line
}
