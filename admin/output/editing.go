package output

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
)

// Editing changes what a command prints, apart from what goes to Verbatim.
type Editing struct {
	// Edit gets whole lines. It must be safe for concurrent use.
	Edit func(text string) string
	// MessagesOnly leaves standard output alone, as for JSON.
	MessagesOnly bool
}

var editing atomic.Pointer[Editing]

// SetEditing applies e to all later output. Call Flush before the process exits.
func SetEditing(e Editing) { editing.Store(&e) }

// Flush prints a last line of standard output that lacks its newline.
func Flush() error { return stdoutEditor.flush() }

// NewMessageWriter returns a writer like Stderr. It edits each write by itself, so that a prompt appears at once.
func NewMessageWriter(w io.Writer) io.Writer { return messageEditor{NewEscapingWriter(w)} }

type messageEditor struct{ w io.Writer }

func (m messageEditor) Write(p []byte) (int, error) {
	e := editing.Load()
	if e == nil {
		return m.w.Write(p)
	}
	if _, err := io.WriteString(m.w, e.Edit(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// lineEditor holds a line back until it is whole, because tables and buffers write lines in pieces.
type lineEditor struct {
	w       io.Writer
	mu      sync.Mutex
	partial []byte
}

func (l *lineEditor) Write(p []byte) (int, error) {
	e := editing.Load()
	if e == nil || e.MessagesOnly {
		return l.w.Write(p)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	end := bytes.LastIndexByte(p, '\n') + 1
	if end > 0 {
		lines := string(l.partial) + string(p[:end])
		l.partial = l.partial[:0]
		if _, err := io.WriteString(l.w, e.Edit(lines)); err != nil {
			return 0, err
		}
	}
	l.partial = append(l.partial, p[end:]...)
	return len(p), nil
}

func (l *lineEditor) flush() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.partial) == 0 {
		return nil
	}
	line := string(l.partial)
	l.partial = nil
	_, err := io.WriteString(l.w, editing.Load().Edit(line))
	return err
}
