package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/broker/security/clientauth"
)

// ExplainedError marks an error whose text already names the remedy. ExplainError leaves it unchanged.
type ExplainedError = clientauth.ExplainedError

// ErrNoAnswer means that a broker keeps the connection open but does not answer.
var ErrNoAnswer = clientauth.ErrNoAnswer

// ExplainError returns the message for an error: the Kafka error name and a sentence.
func ExplainError(err error) string {
	if refused, ok := errors.AsType[*clientauth.RefusedError](err); ok {
		return refused.Error()
	}
	text := DescribeError(err)
	if IsAuthorizationError(err) {
		return strings.TrimSuffix(text, ".") +
			"; the ACLs do not allow this. Ask an administrator, and send along what `strandline whoami` prints"
	}
	return text
}

// IsAuthorizationError reports whether the ACLs caused an error.
func IsAuthorizationError(err error) bool {
	k, ok := errors.AsType[*kerr.Error](err)
	return ok && slices.Contains(authorizationErrors, k)
}

var authorizationErrors = []*kerr.Error{
	kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
	kerr.TransactionalIDAuthorizationFailed,
}

// storageErrorText replaces Kafka's description of KAFKA_STORAGE_ERROR, which blames only the disk.
const storageErrorText = "the broker cannot use its disk or the object store; see `strandline cluster status` and `strandline tier status`"

// DescribeError returns the message for err like ExplainError, but adds no advice about ACLs.
func DescribeError(err error) string {
	if said := (*ExplainedError)(nil); errors.As(err, &said) {
		return err.Error()
	}
	if advertised, ok := errors.AsType[*advertisedError](FirstBrokerError(err)); ok {
		return advertised.describe()
	}
	if dns := (*net.DNSError)(nil); errors.As(err, &dns) {
		if dns.IsTimeout {
			return fmt.Sprintf("no address is known for host %q: the name server did not answer in time", dns.Name)
		}
		return fmt.Sprintf(
			"no address is known for host %q: check its spelling, and that the address has the form host:port",
			dns.Name,
		)
	}
	if k, ok := errors.AsType[*kerr.Error](err); ok {
		// Make sure that the message contains the Kafka error name, without repeating it.
		text := strings.Replace(err.Error(), kerr.KafkaStorageError.Description, storageErrorText, 1)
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
		return fmt.Sprintf("no broker answers at %v: %v; is it running? `strandline server` starts one, -b names another",
			op.Addr, op.Err)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "timed out (--timeout raises the limit): " + err.Error()
	}
	if errors.Is(err, context.Canceled) {
		return "interrupted"
	}
	return err.Error()
}

// ResponseError returns the error for a code and message of a response, or nil.
func ResponseError(code int16, message *string) error {
	if code == 0 || message == nil || *message == "" {
		return kerr.ErrorForCode(code)
	}
	return &KafkaError{Kafka: kerr.TypedErrorForCode(code), Sentence: *message}
}

// KafkaError is a Kafka error with a more specific description.
type KafkaError struct {
	Kafka    *kerr.Error
	Sentence string
}

func (e *KafkaError) Error() string { return e.Kafka.Message + ": " + e.Sentence }

func (e *KafkaError) Unwrap() error { return e.Kafka }

func KafkaErrorf(kafka *kerr.Error, format string, args ...any) error {
	return &KafkaError{Kafka: kafka, Sentence: fmt.Sprintf(format, args...)}
}

// FirstBrokerError returns the first error of a request that went to several brokers.
func FirstBrokerError(err error) error {
	if several := (*kadm.ShardErrors)(nil); errors.As(err, &several) && len(several.Errs) > 0 {
		return several.Errs[0].Err
	}
	return err
}
