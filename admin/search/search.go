package search

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
)

// Decoder returns a key or value as JSON, or nil if no schema decodes it.
type Decoder func([]byte) []byte

// Search finds the records that match all of some texts. It keeps buffers and what it has seen, so each goroutine needs
// its own.
type Search struct {
	place  string
	terms  []term
	decode Decoder

	keyUndecoded bool // a filter has asked in vain for the current key's JSON
	found        bool
	doubt        error
}

// term is one text of a search.
type term struct {
	text    string
	hex     []byte // the bytes that the text gives in hex, or nil
	matches filter
}

// filter reports whether a record matches. headers yields each name and value.
type filter func(key, value []byte, headers iter.Seq2[[]byte, []byte]) bool

// New returns the search for texts in a place: "key", "value", "header", "exact" for the whole key, or "" for
// anywhere. NAME=TEXT also finds the text in the value of the header with that name. For "field" and "keyfield", each
// text is a Condition on the value or the key. decode may be nil.
func New(place string, texts []string, decode Decoder) (*Search, error) {
	if decode == nil {
		decode = func([]byte) []byte { return nil }
	}
	s := &Search{place: place, decode: decode}
	for _, text := range texts {
		matches, err := s.newFilter(text)
		if err != nil {
			return nil, err
		}
		s.terms = append(s.terms, term{text, parseHex(text), matches})
	}
	return s, nil
}

// Matches reports whether a record has all the texts. If only its binary key leaves that open, it sets Doubt.
func (s *Search) Matches(key, value []byte, headers iter.Seq2[[]byte, []byte]) bool {
	var open *term
	for i := range s.terms {
		t := &s.terms[i]
		s.keyUndecoded = false
		switch {
		case t.matches(key, value, headers):
		case s.doubt == nil && s.keyUndecoded && t.isBlindTo(key):
			open = t
		default:
			return false
		}
	}
	if open != nil {
		s.doubt = binaryKeyError(s.place, open.text, key)
		return false
	}
	s.found = true
	return true
}

func (s *Search) decodeKey(key []byte) []byte {
	decoded := s.decode(key)
	s.keyUndecoded = decoded == nil
	return decoded
}

func (s *Search) newFilter(text string) (filter, error) {
	part := newPattern(text, bytes.Contains)
	switch s.place {
	case "":
		header, key, value := inHeaders(text), inKey(part.matches, s.decodeKey), inValue(part.matches, s.decode)
		return func(k, v []byte, h iter.Seq2[[]byte, []byte]) bool {
			return header(k, v, h) || key(k, v, h) || value(k, v, h)
		}, nil
	case "key":
		return inKey(part.matches, s.decodeKey), nil
	case "value":
		return inValue(part.matches, s.decode), nil
	case "header":
		return inHeaders(text), nil
	case "exact":
		return wholeKey(text, s.decodeKey), nil
	case "field", "keyfield":
		condition, err := ParseCondition(text)
		if err != nil {
			return nil, err
		}
		if s.place == "keyfield" {
			return inKey(condition.Matches, s.decodeKey), nil
		}
		return inValue(condition.Matches, s.decode), nil
	}
	return nil, fmt.Errorf("in %s: want key, exact, value, header, field or keyfield", s.place)
}

func storedOrDecoded(b []byte, matches func([]byte) bool, decode Decoder) bool {
	if matches(b) {
		return true
	}
	decoded := decode(b)
	return decoded != nil && matches(decoded)
}

func inKey(matches func([]byte) bool, decode Decoder) filter {
	return func(key, _ []byte, _ iter.Seq2[[]byte, []byte]) bool { return storedOrDecoded(key, matches, decode) }
}

func inValue(matches func([]byte) bool, decode Decoder) filter {
	return func(_, value []byte, _ iter.Seq2[[]byte, []byte]) bool {
		return storedOrDecoded(value, matches, decode)
	}
}

func inHeaders(text string) filter {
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

// wholeKey also matches a key that decodes to a string without its quotes. Two or more bytes in hex match even a key
// that reads as text, as an integer may by chance.
func wholeKey(text string, decode Decoder) filter {
	whole := newPattern(text, bytes.Equal)
	return func(key, _ []byte, _ iter.Seq2[[]byte, []byte]) bool {
		if whole.matches(key) || (len(whole.binary) > 1 && bytes.Equal(key, whole.binary)) {
			return true
		}
		decoded, unquoted := decode(key), ""
		return decoded != nil && (whole.matches(decoded) || (json.Unmarshal(decoded, &unquoted) == nil && unquoted == text))
	}
}
