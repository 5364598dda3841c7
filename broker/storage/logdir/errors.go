package logdir

import (
	"fmt"
	"path"
	"path/filepath"
)

// Error explains why a log directory cannot be used at startup. The process then exits with status 3.
type Error struct {
	Dir    string
	Reason string // a sentence
	Remedy string // a sentence, may be empty
	Cause  error  // may be nil
}

func (e *Error) Error() string {
	s := fmt.Sprintf("log directory %s: %s", AbsolutePath(e.Dir), e.Reason)
	if e.Cause != nil {
		s += ": " + e.Cause.Error()
	}
	if e.Remedy != "" {
		s += " (" + e.Remedy + ")"
	}
	return s
}

func (e *Error) Unwrap() error { return e.Cause }

// AbsolutePath returns a log directory's absolute path, by which clients name it.
func AbsolutePath(name string) string {
	if abs, err := filepath.Abs(name); err == nil {
		return abs
	}
	return path.Clean(name)
}
