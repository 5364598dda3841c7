package user

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"strandline/admin/output"
	"strandline/internal/textfile"
)

const (
	passwordMaxBytes = 4096
	fileMaxBytes     = 4 * passwordMaxBytes // room for UTF-16 and blank lines
)

// readPassword reads a password from file or, without a file, from standard input, prompting if that is a terminal. If
// ctx is canceled, it stops waiting and restores the terminal's echo.
func readPassword(ctx context.Context, file string) (string, error) {
	read := func() (string, error) { return passwordFrom(os.Stdin) }
	if file != "" && file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", fmt.Errorf("--password-file: %w", err)
		}
		defer f.Close()
		read = func() (string, error) { return passwordFrom(f) }
	} else if state, err := term.GetState(int(os.Stdin.Fd())); err == nil {
		defer func() { _ = term.Restore(int(os.Stdin.Fd()), state) }()
		read = promptPassword
	}
	var (
		password string
		done     = make(chan error, 1)
	)
	go func() {
		var err error
		password, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		if password != strings.TrimSpace(password) {
			fmt.Fprintln(output.Stderr, "warning: the password begins or ends with a blank, which counts as part of it")
		}
		return password, err
	case <-ctx.Done():
		return "", errors.New("interrupted; the password is unchanged")
	}
}

func promptPassword() (string, error) {
	var typed [2]string
	for i, question := range []string{"Password: ", "Again: "} {
		fmt.Fprint(output.Stderr, question)
		b, err := term.ReadPassword(int(os.Stdin.Fd()))
		fmt.Fprintln(output.Stderr)
		if err != nil {
			return "", fmt.Errorf("reading the password: %w", err)
		}
		typed[i] = string(b)
	}
	if typed[0] != typed[1] {
		return "", errors.New("the two passwords differ")
	}
	return passwordFrom(strings.NewReader(typed[0]))
}

// passwordFrom reads a one-line password from r, accepting the same text encodings as configuration files.
func passwordFrom(r io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, fileMaxBytes+1))
	password, cause := textfile.TrimBlankLines(textfile.Decode(data)), ""
	switch {
	case err != nil:
		return "", fmt.Errorf("reading the password: %w", err)
	case len(data) > fileMaxBytes || len(password) > passwordMaxBytes:
		cause = "this one is longer"
	case password == "":
		cause = "this one is empty"
	case strings.Contains(password, "\x00"):
		cause = "this one has a NUL character; save the file as UTF-8"
	case strings.Contains(password, "\n"):
		cause = fmt.Sprintf("this one has %d lines", strings.Count(password, "\n")+1)
	default:
		return password, nil
	}
	return "", fmt.Errorf("want a password of one line with 1 to %d bytes, but %s", passwordMaxBytes, cause)
}
