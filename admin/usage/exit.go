package usage

import (
	"fmt"
	"regexp"
)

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

// urlLogin matches the user and the password of a URL in a message. The password may have an @ or a slash.
var urlLogin = regexp.MustCompile(`://[^\s/]\S*@`)

// Error hides the logins of URLs in a usage error, which often repeats an argument.
func (e *ExitError) Error() string {
	if e.Code != ExitUsage {
		return e.Err.Error()
	}
	return urlLogin.ReplaceAllString(e.Err.Error(), "://[hidden]@")
}

func (e *ExitError) Unwrap() error { return e.Err }

// Errorf reports a command line that cannot be understood.
func Errorf(format string, args ...any) error {
	return &ExitError{Code: ExitUsage, Err: fmt.Errorf(format, args...)}
}
