package usage

import "fmt"

// Exit codes of every command (the server adds 3 and 4, and a crash ends by SIGABRT).
const (
	ExitFailed = 1
	ExitUsage  = 2
)

// ExitError carries the exit code of a failure.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }

func (e *ExitError) Unwrap() error { return e.Err }

// Errorf reports a command line that cannot be understood.
func Errorf(format string, args ...any) error {
	return &ExitError{Code: ExitUsage, Err: fmt.Errorf(format, args...)}
}
