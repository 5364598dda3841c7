package partition

import (
	"fmt"

	"strandline/internal/cluster"
)

// offsetNotFoundError returns the error for an offset that neither tier holds. If the offset is within the log's
// bounds, the error is retriable, because ErrOffsetOutOfRange would make the consumer reset its position.
func (rd *reader) offsetNotFoundError(offset cluster.Offset) error {
	if b := rd.bounds(); offset < b.start || offset > b.end {
		return rd.offsetOutOfRangeError(offset, b)
	}
	return fmt.Errorf("%s: %w: no segment holds offset %d at the moment", rd.name, ErrRemote, offset)
}
