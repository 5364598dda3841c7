package output

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// These are the writers for all command output. They escape terminal control characters other than newlines and tabs.
// Text that must stay on one line also needs SafeName or EscapeLine.
var (
	// Stdout and Stderr also apply SetEditing, which adds the connection flags to printed commands.
	Stdout io.Writer = stdoutEditor
	Stderr io.Writer = messageEditor{NewEscapingWriter(os.Stderr)}
	// Verbatim is standard output for users' text, such as records and lists of names.
	Verbatim = NewEscapingWriter(os.Stdout)

	stdoutEditor = &lineEditor{w: Verbatim}
)

// NewEscapingWriter returns a writer that escapes terminal control characters. It is safe for concurrent use.
func NewEscapingWriter(w io.Writer) io.Writer { return &escaper{w: w} }

type escaper struct {
	mu          sync.Mutex
	w           io.Writer
	partialRune string // the start of a character that the next write completes
}

func (e *escaper) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	text := e.partialRune + string(p)
	end := max(0, len(text)-utf8.UTFMax)
	for utf8.FullRuneInString(text[end:]) {
		end++
	}
	e.partialRune = text[end:]
	if _, err := e.w.Write(escape(text[:end], "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}

// escape escapes control characters, except those in kept. It uses JSON's notation, so JSON stays valid.
func escape(text, kept string) []byte {
	out := make([]byte, 0, len(text))
	for i, r := range text {
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(text[i:], string(utf8.RuneError)):
			out = fmt.Appendf(out, `\x%02x`, text[i])
		case unicode.IsControl(r) && !strings.ContainsRune(kept, r),
			r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp):
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			out = utf8.AppendRune(out, r)
		}
	}
	return out
}

// EscapeLine escapes all control characters, including newlines, so that untrusted text prints as one line.
func EscapeLine(text string) string { return string(escape(text, "")) }

// EscapeError wraps an error so that its text passes through EscapeLine. It returns nil for nil.
func EscapeError(err error) error {
	if err == nil {
		return nil
	}
	return escapedError{err}
}

type escapedError struct{ error }

func (e escapedError) Error() string { return EscapeLine(e.error.Error()) }

func (e escapedError) Unwrap() error { return e.error }
