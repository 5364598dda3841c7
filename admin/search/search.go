package search

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
)

// Decoder returns a key or value as JSON. It returns nil for one without a schema id, and an error if the id does not
// lead to a schema that fits.
type Decoder func([]byte) ([]byte, error)

// Search finds the records that match all of some texts. It keeps buffers and what it has seen, so each goroutine needs
// its own.
type Search struct {
	// NeedsSchemas says that the user means decoded records, so a search of their bytes would mislead. New sets it for
	// conditions.
	NeedsSchemas bool

	place  string
	terms  []term
	decode Decoder

	current reading
	found   bool
	gravity gravity // of doubt
	doubt   error
}

// term is one text of a search.
type term struct {
	text      string
	hex       []byte     // the bytes that the text gives in hex, or nil
	condition *Condition // nil in a search for text
	matches   filter
}

// filter reports whether a record matches. headers yields each name and value.
type filter func(key, value []byte, headers iter.Seq2[[]byte, []byte]) bool

// New returns the search for texts in a place: "key", "value", "header", "exact" for the whole key, or "" for
// anywhere. NAME=TEXT also finds the text in the value of the header with that name. For "field" and "keyfield", each
// text is a Condition on the value or the key. decode may be nil.
func New(place string, texts []string, decode Decoder) (*Search, error) {
	if decode == nil {
		decode = func([]byte) ([]byte, error) { return nil, nil }
	}
	s := &Search{NeedsSchemas: place == "field" || place == "keyfield", place: place, decode: decode}
	for _, text := range texts {
		t := term{text: text, hex: parseHex(text)}
		var err error
		if s.NeedsSchemas {
			t.condition, err = ParseCondition(text)
		}
		if err == nil {
			t.matches, err = s.newFilter(text, t.condition)
		}
		if err != nil {
			return nil, err
		}
		s.terms = append(s.terms, t)
	}
	return s, nil
}

// Matches reports whether a record has all the texts. It notes a doubt if only what it cannot read leaves that open.
func (s *Search) Matches(key, value []byte, headers iter.Seq2[[]byte, []byte]) bool {
	gravest, doubt := s.gravity, s.doubt
	matches := true
	for i := range s.terms {
		t := &s.terms[i]
		s.current = reading{}
		if t.matches(key, value, headers) {
			continue
		}
		matches = false
		g := s.gravityOf(t, key, value)
		if g == noDoubt {
			return false
		}
		if g > gravest {
			gravest, doubt = g, s.explain(g, t, key, value)
		}
	}
	s.gravity, s.doubt = gravest, doubt
	s.found = s.found || matches
	return matches
}

func (s *Search) decodeKey(key []byte) []byte {
	decoded, _ := s.decode(key) // a key with a schema id is binary, and gets that doubt
	s.current.keyUndecoded = decoded == nil
	return decoded
}

func (s *Search) decodeValue(value []byte) []byte {
	decoded, err := s.decode(value)
	s.current.valueUndecoded, s.current.valueErr = decoded == nil, err
	return decoded
}

func (s *Search) newFilter(text string, condition *Condition) (filter, error) {
	part := newPattern(text, bytes.Contains)
	switch s.place {
	case "":
		header, key, value := s.inHeaders(text), s.inKey(part.matches), s.inValue(part.matches)
		return func(k, v []byte, h iter.Seq2[[]byte, []byte]) bool {
			return header(k, v, h) || key(k, v, h) || value(k, v, h)
		}, nil
	case "key":
		return s.inKey(part.matches), nil
	case "value":
		return s.inValue(part.matches), nil
	case "header":
		return s.inHeaders(text), nil
	case "exact":
		return wholeKey(text, s.decodeKey), nil
	case "field":
		return s.inValue(condition.Matches), nil
	case "keyfield":
		return s.inKey(condition.Matches), nil
	}
	return nil, fmt.Errorf("in %s: want key, exact, value, header, field or keyfield", s.place)
}

func storedOrDecoded(b []byte, matches func([]byte) bool, decode func([]byte) []byte) bool {
	if matches(b) {
		return true
	}
	decoded := decode(b)
	return decoded != nil && matches(decoded)
}

func (s *Search) inKey(matches func([]byte) bool) filter {
	return func(key, _ []byte, _ iter.Seq2[[]byte, []byte]) bool {
		return storedOrDecoded(key, matches, s.decodeKey)
	}
}

func (s *Search) inValue(matches func([]byte) bool) filter {
	return func(_, value []byte, _ iter.Seq2[[]byte, []byte]) bool {
		return storedOrDecoded(value, matches, s.decodeValue)
	}
}

func (s *Search) inHeaders(text string) filter {
	wantedName, wantedValue, paired := strings.Cut(text, "=")
	whole, ofValue := newPattern(text, bytes.Contains), newPattern(wantedValue, bytes.Contains)
	valueTerm := term{text: wantedValue, hex: parseHex(wantedValue)}
	found := false
	// One closure serves all records, since a loop's body would be allocated for each.
	visit := func(name, value []byte) bool {
		named := paired && string(name) == wantedName
		found = whole.matches(name) || whole.matches(value) || (named && ofValue.matches(value))
		if named && !found && valueTerm.isBlindTo(value) {
			s.current.binaryHeader = value
		}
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
func wholeKey(text string, decode func([]byte) []byte) filter {
	whole := newPattern(text, bytes.Equal)
	return func(key, _ []byte, _ iter.Seq2[[]byte, []byte]) bool {
		if whole.matches(key) || (len(whole.binary) > 1 && bytes.Equal(key, whole.binary)) {
			return true
		}
		decoded, unquoted := decode(key), ""
		return decoded != nil && (whole.matches(decoded) || (json.Unmarshal(decoded, &unquoted) == nil && unquoted == text))
	}
}
