package scan

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
)

// Cursor is a position in a topic: one offset for each scanned partition, in partition order. It points just before
// each offset. A partition without an entry, because it was added later, is at its log start.
type Cursor []int64

// unknownOffset is the cursor entry of a partition whose lookup by timestamp failed.
const unknownOffset = -1

func (c Cursor) at(i int) int64 {
	if i < len(c) {
		return c[i]
	}
	return 0
}

// String returns a form that fits into a URL. Partitions tend to have similar offsets,
// so it stores their differences.
func (c Cursor) String() string {
	var b []byte
	previous := int64(0)
	for _, offset := range c {
		b, previous = binary.AppendVarint(b, offset-previous), offset
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

var errCursor = errors.New("the link's position is damaged")

// ParseCursor undoes String. It returns nil for the empty string.
func ParseCursor(text string) (c Cursor, err error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil, errCursor
	}
	for offset := int64(0); len(b) > 0; {
		difference, n := binary.Varint(b)
		if offset += difference; n <= 0 || offset < unknownOffset {
			return nil, errCursor
		}
		c, b = append(c, offset), b[n:]
	}
	return c, nil
}
