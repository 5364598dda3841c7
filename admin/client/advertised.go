package client

import (
	"errors"
	"fmt"
	"net"
	"slices"
)

// advertisedError is a failure to connect to an address that came from the cluster, and not from the user.
type advertisedError struct {
	error
	address string
}

func (e *advertisedError) Unwrap() error { return e.error }

func (e *advertisedError) describe() string {
	cause := dialCause(e.error)
	return fmt.Sprintf("no broker answers at the advertised address %s: %v; %s", e.address, cause, advertisedRemedy)
}

// dialCause returns the error of an attempt to connect, without its address.
func dialCause(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}

var errSilent = errors.New("the attempt to connect got no answer")

const advertisedRemedy = "check that the broker runs, and that its advertised.listeners can be reached from here"

// isOnlyAdvertised reports whether an address is none of the bootstrap servers. It is false inside a node.
func (fl *Flags) isOnlyAdvertised(address string) bool {
	given := slices.ContainsFunc(fl.Seeds, func(seed string) bool { return withDefaultPort(seed) == address })
	return !given && fl.security.Dial == nil && fl.cluster.id() != ""
}

// loneBrokerError returns why the cluster's only broker was not reached at its advertised address, or nil.
func (b *brokerTracker) loneBrokerError() error {
	if err := b.downBrokerError(); errors.As(err, new(*advertisedError)) && !b.hasSeveralBrokers() {
		return err
	}
	return nil
}

// recordFirstAttempt makes err the result for an address until the first attempt to connect has one.
func (b *brokerTracker) recordFirstAttempt(address string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.latest == nil {
		b.latest = map[string]error{}
	}
	if _, tried := b.latest[address]; !tried {
		b.latest[address] = err
	}
}
