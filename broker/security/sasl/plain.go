package sasl

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"
)

// plainServer checks RFC 4616 logins against the JAAS options user_NAME.
func plainServer(m *mechanism) (func(bool) exchangeStep, error) {
	digests := map[string][sha256.Size]byte{} // digests have equal lengths, so comparisons take constant time
	for option, password := range m.module.Options {
		if user, ok := strings.CutPrefix(option, "user_"); ok {
			digests[user] = sha256.Sum256([]byte(password))
		}
	}
	if len(digests) == 0 {
		return nil, fmt.Errorf(`there is no user: set %s=%s required user_NAME="PASSWORD";`, m.JAASKey, plainModule)
	}
	check := func(_ context.Context, token []byte) ([]byte, identity, error) {
		fields := strings.SplitN(string(token), "\x00", 4)
		if len(fields) != 3 || fields[1] == "" || fields[2] == "" {
			return nil, identity{}, errMalformed
		}
		actsAs := fields[0]
		user := fields[1]
		got := sha256.Sum256([]byte(fields[2]))
		want, known := digests[user]
		same := subtle.ConstantTimeCompare(got[:], want[:]) == 1
		switch {
		case !known:
			return nil, identity{}, errUnknownUser
		case !same:
			return nil, identity{user: user}, errWrongPassword
		case actsAs != "" && actsAs != user:
			return nil, identity{user: user}, errAuthzIDMismatch
		}
		return nil, identity{user: user, proven: true}, nil
	}
	return func(bool) exchangeStep { return check }, nil
}
