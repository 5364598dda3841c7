package objstore

import (
	"log/slog"
	"time"
)

// GuardConfig holds the limits on calls to a store. Zero fields take the value of
// DefaultGuardConfig.
type GuardConfig struct {
	// RequestTimeout is the timeout of a request without a body. A request with a body fails after this long without
	// progress.
	RequestTimeout time.Duration
	// MinBytesPerSecond adds Bytes/MinBytesPerSecond to the deadline of an
	// attempt that moves a body.
	MinBytesPerSecond int64
	// Attempts is how often a retriable call is tried in all.
	Attempts int
	// The retry backoff starts at BackoffMin and doubles up to BackoffMax. The actual wait is a random 50-100% of the
	// backoff.
	BackoffMin, BackoffMax time.Duration
	// Concurrency limits the requests in flight for each verb; missing verbs get DefaultConcurrency. Further calls block
	// until a slot is free or their context ends. A Get holds its slot until its reader is closed, and a hedged GET
	// shares the original's slot. Uploads start with a lower limit, which grows to this value only on a fast network.
	Concurrency map[Verb]int
	// Metrics may be nil.
	Metrics *Metrics
	// Logger gets a line at debug level for each retry; nil: none.
	Logger *slog.Logger
	// Rand draws from [0, 1); nil: math/rand.
	Rand func() float64
}

// DefaultConcurrency is the limit of a verb that GuardConfig does not name.
const DefaultConcurrency = 16

// DefaultGuardConfig returns the default timeouts, retry policy and concurrency limits.
func DefaultGuardConfig() GuardConfig {
	return GuardConfig{
		RequestTimeout:    30 * time.Second,
		MinBytesPerSecond: 256 << 10,
		Attempts:          5,
		BackoffMin:        100 * time.Millisecond,
		BackoffMax:        5 * time.Second,
		Concurrency:       map[Verb]int{VerbPut: 32, VerbPart: 32, VerbGet: 64, VerbHead: 16, VerbDelete: 4, VerbList: 4},
	}
}
