package segmentobject

import (
	"errors"
	"fmt"
)

// ErrCorrupt is matched by every *CorruptError.
var ErrCorrupt = errors.New("corrupt segment object")

// ErrVersion means that an object uses a newer format than this program can read.
var ErrVersion = errors.New("segment object of a newer format")

// ErrKeyIndexDamaged means that an object is intact except for pages of its key index, which a lookup does without (S9).
// It does not match ErrCorrupt.
var ErrKeyIndexDamaged = errors.New("its key index is damaged")

// ErrInvalidSource is returned by Build if the Source has missing or inconsistent fields.
var ErrInvalidSource = errors.New("not a valid source of a segment object")

// CorruptError says which bytes of an object are wrong. The read is never retried, and
// the affected data is neither served nor deleted.
type CorruptError struct {
	// Key is the object's key. It is empty if the damage is in a local segment.
	Key string
	// Position is the byte position of the damage. For damaged batches it is their position in the segment, also if the
	// object is compressed.
	Position int64
	Cause    error
}

func (e *CorruptError) Error() string {
	what := e.Key
	if what == "" {
		what = "the local segment"
	}
	return fmt.Sprintf("%v: %s at byte %d: %v", ErrCorrupt, what, e.Position, e.Cause)
}

// Unwrap matches ErrCorrupt and the cause.
func (e *CorruptError) Unwrap() []error { return []error{ErrCorrupt, e.Cause} }

func corruptError(key string, position int64, format string, a ...any) error {
	return &CorruptError{Key: key, Position: position, Cause: fmt.Errorf(format, a...)}
}
