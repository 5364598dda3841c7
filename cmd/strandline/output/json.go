package output

import (
	"encoding/json"
	"fmt"
	"os"
	"strconv"
)

// Known is an optional number. A missing one prints as - in text and null in JSON.
type Known struct {
	N  int64
	OK bool
}

func KnownTo(n int64) Known { return Known{n, true} }

func (k Known) String() string {
	if !k.OK {
		return "-"
	}
	return strconv.FormatInt(k.N, 10)
}

// MarshalJSON implements json.Marshaler.
func (k Known) MarshalJSON() ([]byte, error) {
	if !k.OK {
		return []byte("null"), nil
	}
	return strconv.AppendInt(nil, k.N, 10), nil
}

// PrintJSON writes one JSON object a line.
func PrintJSON[T any](values []T) error {
	out := json.NewEncoder(os.Stdout)
	for _, v := range values {
		if err := out.Encode(v); err != nil {
			return fmt.Errorf("writing standard output: %w", err)
		}
	}
	return nil
}
