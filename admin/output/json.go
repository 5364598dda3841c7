package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
)

// OptionalInt is an optional number. A missing one prints as - in text and null in JSON.
type OptionalInt struct {
	N  int64
	OK bool
}

func IntOf(n int64) OptionalInt { return OptionalInt{n, true} }

func (o OptionalInt) String() string {
	if !o.OK {
		return "-"
	}
	return strconv.FormatInt(o.N, 10)
}

// MarshalJSON implements json.Marshaler.
func (o OptionalInt) MarshalJSON() ([]byte, error) {
	if !o.OK {
		return []byte("null"), nil
	}
	return strconv.AppendInt(nil, o.N, 10), nil
}

// PrintJSON writes one JSON object a line.
func PrintJSON[T any](values []T) error {
	out := json.NewEncoder(Stdout)
	for _, v := range values {
		if err := out.Encode(v); err != nil {
			return fmt.Errorf("writing standard output: %w", err)
		}
	}
	return nil
}

// IsIndentableJSON reports whether b is a JSON object or array that stays reasonably small when indented. It rejects
// deeply nested JSON, whose indented size grows quadratically.
func IsIndentableJSON(b []byte) bool {
	if b = bytes.TrimSpace(b); len(b) == 0 || (b[0] != '{' && b[0] != '[') || !json.Valid(b) {
		return false
	}
	depth := 0
	spaces := 0
	quoted := false
	for i := 0; i < len(b); i++ {
		switch c := b[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
			spaces += 4 * depth // counts the indentation of the closing bracket's line too
		case c == '}' || c == ']':
			depth--
		case c == ',':
			spaces += 2 * depth
		}
	}
	return spaces <= 8*len(b)+4096
}

// IndentJSON indents a text that passes IsIndentableJSON, and returns any other unchanged.
func IndentJSON(text string) string {
	var indented bytes.Buffer
	if !IsIndentableJSON([]byte(text)) || json.Indent(&indented, []byte(text), "", "  ") != nil {
		return text
	}
	return indented.String()
}
