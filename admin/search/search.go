package search

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
)

// Filter reports whether a record matches. headers yields each name and value. A Filter keeps buffers between calls, so
// each goroutine needs its own.
type Filter func(key, value []byte, headers iter.Seq2[[]byte, []byte]) bool

// Decoder returns a key or value as JSON, or nil if no schema decodes it.
type Decoder func([]byte) []byte

// NewFilter returns the filter for a text in a place: "key", "value", "header", "exact" for the whole key, or "" for
// anywhere. NAME=TEXT also finds the text in the value of the header with that name. For "field" and "keyfield", the
// text is a Condition on the value or the key. decode may be nil.
func NewFilter(place, text string, decode Decoder) (Filter, error) {
	if decode == nil {
		decode = func([]byte) []byte { return nil }
	}
	part := newPattern(text, bytes.Contains)
	switch place {
	case "":
		header, key, value := inHeaders(text), inKey(part.matches, decode), inValue(part.matches, decode)
		return func(k, v []byte, h iter.Seq2[[]byte, []byte]) bool {
			return header(k, v, h) || key(k, v, h) || value(k, v, h)
		}, nil
	case "key":
		return inKey(part.matches, decode), nil
	case "value":
		return inValue(part.matches, decode), nil
	case "header":
		return inHeaders(text), nil
	case "exact":
		return wholeKey(text, decode), nil
	case "field", "keyfield":
		condition, err := ParseCondition(text)
		if err != nil {
			return nil, err
		}
		if place == "keyfield" {
			return inKey(condition.Matches, decode), nil
		}
		return inValue(condition.Matches, decode), nil
	}
	return nil, fmt.Errorf("in %s: want key, exact, value, header, field or keyfield", place)
}

func storedOrDecoded(b []byte, matches func([]byte) bool, decode Decoder) bool {
	if matches(b) {
		return true
	}
	decoded := decode(b)
	return decoded != nil && matches(decoded)
}

func inKey(matches func([]byte) bool, decode Decoder) Filter {
	return func(key, _ []byte, _ iter.Seq2[[]byte, []byte]) bool { return storedOrDecoded(key, matches, decode) }
}

func inValue(matches func([]byte) bool, decode Decoder) Filter {
	return func(_, value []byte, _ iter.Seq2[[]byte, []byte]) bool {
		return storedOrDecoded(value, matches, decode)
	}
}

func inHeaders(text string) Filter {
	wantedName, wantedValue, paired := strings.Cut(text, "=")
	whole, ofValue := newPattern(text, bytes.Contains), newPattern(wantedValue, bytes.Contains)
	found := false
	// One closure serves all records, since a loop's body would be allocated for each.
	visit := func(name, value []byte) bool {
		found = whole.matches(name) || whole.matches(value) ||
			(paired && string(name) == wantedName && ofValue.matches(value))
		return !found
	}
	return func(_, _ []byte, headers iter.Seq2[[]byte, []byte]) bool {
		found = false
		headers(visit)
		return found
	}
}

// wholeKey also matches a key that decodes to a string without its quotes.
func wholeKey(text string, decode Decoder) Filter {
	whole := newPattern(text, bytes.Equal)
	return func(key, _ []byte, _ iter.Seq2[[]byte, []byte]) bool {
		if whole.matches(key) {
			return true
		}
		decoded, unquoted := decode(key), ""
		return decoded != nil && (whole.matches(decoded) || (json.Unmarshal(decoded, &unquoted) == nil && unquoted == text))
	}
}
