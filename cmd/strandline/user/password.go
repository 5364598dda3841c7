package user

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

const passwordMaxBytes = 4096

// readPassword reads a file, else standard input. It prompts if that is a terminal. A
// signal ends the wait and restores the terminal's echo.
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
		read = prompt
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
		return password, err
	case <-ctx.Done():
		return "", errors.New("interrupted; the password is unchanged")
	}
}

func prompt() (string, error) {
	var typed [2]string
	for i, question := range []string{"Password: ", "Again: "} {
		fmt.Fprint(os.Stderr, question)
		b, err := term.ReadPassword(int(os.Stdin.Fd()))
		fmt.Fprintln(os.Stderr)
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

func passwordFrom(r io.Reader) (string, error) {
	b, err := io.ReadAll(io.LimitReader(r, passwordMaxBytes+1))
	password := strings.TrimSuffix(strings.TrimSuffix(string(b), "\n"), "\r")
	switch {
	case err != nil:
		return "", fmt.Errorf("reading the password: %w", err)
	case password == "" || len(b) > passwordMaxBytes || strings.ContainsAny(password, "\n\x00"):
		return "", fmt.Errorf("want a password of one line with 1 to %d bytes", passwordMaxBytes)
	}
	return password, nil
}
