package wire

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// OldVersionError refuses a request whose version is below API.Min. It wraps ErrUnsupported.
type OldVersionError struct {
	API     *API
	Version int16
}

// NeedsLegacyKey reports whether compat.legacy.clients would let the request pass.
func (e OldVersionError) NeedsLegacyKey() bool { return e.Version >= e.API.LowestDecoded() }

func (e OldVersionError) Error() string {
	remedy := fmt.Sprintf("the client must send version %d or later", e.API.Min)
	if e.NeedsLegacyKey() {
		remedy = "compat.legacy.clients is off"
	}
	return fmt.Sprintf("%v: %s version %d, %s", ErrUnsupported, e.API.Name, e.Version, remedy)
}

func (e OldVersionError) Unwrap() error { return ErrUnsupported }

// APIText names the request's API and version, for an error. An API that Kafka lacks has only a number.
func (q *Request) APIText() string {
	if kmsg.RequestForKey(q.Key) == nil {
		return fmt.Sprintf("key %d version %d", q.Key, q.Version)
	}
	return fmt.Sprintf("%s version %d", kmsg.NameForKey(q.Key), q.Version)
}
