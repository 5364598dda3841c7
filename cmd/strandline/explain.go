package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// serverError marks an error whose text already names the remedy. explain leaves
// it unchanged.
type serverError struct{ error }

func (e *serverError) Unwrap() error { return e.error }

// explain returns the message for an error: the Kafka error name and a sentence.
func explain(err error) string {
	if said := (*serverError)(nil); errors.As(err, &said) {
		return err.Error()
	}
	if dns := (*net.DNSError)(nil); errors.As(err, &dns) {
		return fmt.Sprintf("no address is known for host %q: -b wants host:port", dns.Name)
	}
	var k *kerr.Error
	if errors.As(err, &k) {
		// The text names the error once, however it was wrapped.
		text := err.Error()
		if text == k.Error() || text == "" {
			return fmt.Sprintf("%s: %s", k.Message, strings.TrimSuffix(k.Description, ".")+".")
		}
		if !strings.Contains(text, k.Message) {
			return fmt.Sprintf("%s: %s", k.Message, text)
		}
		return text
	}
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" {
		return fmt.Sprintf("no broker answers at %v: %v; is it running? `strandline server` starts one, -b names another", op.Addr, op.Err)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "timed out (--timeout raises the limit): " + err.Error()
	}
	if errors.Is(err, context.Canceled) {
		return "interrupted"
	}
	return err.Error()
}
