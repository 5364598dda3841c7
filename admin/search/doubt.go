package search

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strandline/admin/output"
)

// gravity says what follows from a record that the search could not read, and that may have matched.
type gravity int

const (
	// noDoubt is for a record that does not match.
	noDoubt gravity = iota
	// binaryValue spoils an empty result. It gets no warning, because the bytes are usually what the user means.
	binaryValue
	// unread spoils an empty result, and gets a warning. It spoils no other, because a match shows that the search can
	// find its text.
	unread
	// undecoded spoils any result, because the search relies on schemas.
	undecoded
	// unreadKey ends a search in which the whole key or its field decides, because users erase and export by those.
	unreadKey
)

// reading is what a term could not decode of the current record.
type reading struct {
	keyUndecoded, valueUndecoded bool
	valueErr                     error  // set if the value has a schema id
	binaryHeader                 []byte // the value of the header that the term names
}

// gravityOf judges a record that the term has just failed to match.
func (s *Search) gravityOf(t *term, key, value []byte) gravity {
	blindToKey := s.current.keyUndecoded && t.isBlindTo(key)
	// An integer that begins with a zero byte only looks like a value with a schema id.
	hasSchemaID := s.current.valueErr != nil && !slices.Contains(integerBytes, len(value))
	switch {
	case blindToKey && (s.place == "exact" || s.place == "keyfield"):
		return unreadKey
	case s.current.valueErr != nil && s.NeedsSchemas:
		return undecoded
	case blindToKey, hasSchemaID && t.isBlindTo(value), t.condition != nil && t.condition.notJSON:
		return unread
	case s.current.binaryHeader != nil,
		s.current.valueUndecoded && !s.found && !startsAsJSON(value) && t.isBlindTo(value):
		return binaryValue
	}
	return noDoubt
}

// startsAsJSON spares most values the test for binary data, which costs more than the search.
func startsAsJSON(b []byte) bool { return len(b) > 0 && (b[0] == '{' || b[0] == '[') }

// explain returns the error for a gravity that gravityOf has just found.
func (s *Search) explain(g gravity, t *term, key, value []byte) error {
	switch {
	case g != undecoded && s.current.keyUndecoded && t.isBlindTo(key):
		return binaryKeyError(s.place, t.text, key)
	case g != binaryValue && s.current.valueErr != nil:
		return fmt.Errorf("a value has a schema id, but is not decoded: %w; "+
			"if its schema is missing, give that registry with --schema-registry; otherwise search for bytes in hex",
			s.current.valueErr)
	case t.condition != nil:
		return errors.New("a record is not JSON and has no schema id, so it has no fields; search it for a text instead")
	}
	text := t.text
	if s.current.binaryHeader != nil {
		value = s.current.binaryHeader
		_, text, _ = strings.Cut(text, "=")
	}
	return fmt.Errorf("no schema decodes the binary value '%s', so a text may miss it; search for bytes in that form%s",
		hexStart(value), hexOf(text, len(value)))
}

// Doubt returns a warning about the first of the gravest records that may have matched, had the search been able to
// read them. The error says how to search them.
func (s *Search) Doubt() error {
	if s.gravity < unread {
		return nil
	}
	return s.doubt
}

// MustStop reports whether Doubt makes it useless to go on.
func (s *Search) MustStop() bool { return s.gravity == unreadKey }

// Incomplete reports whether Doubt spoils the result, whatever else is found.
func (s *Search) Incomplete() bool { return s.gravity >= undecoded }

// Failure returns why the result cannot be trusted if the search ends here, or nil.
func (s *Search) Failure() error {
	switch {
	case s.Incomplete():
		return fmt.Errorf("the search is incomplete: %w", s.doubt)
	case s.doubt != nil && !s.found:
		return fmt.Errorf("the search has found nothing, but that proves nothing: %w", s.doubt)
	}
	for _, t := range s.terms {
		if t.condition != nil && t.condition.Misread() != nil {
			return fmt.Errorf(
				"the condition %s fits no record as it is written: %w",
				output.ShellQuote(t.text),
				t.condition.Misread(),
			)
		}
	}
	return nil
}

// UnspacedHex returns the bytes of a text that may be hex without spaces, if the search has found nothing. Such a text
// is not read as hex, and is no Failure: the number 3132 looks the same, and must not find or erase the key 12.
func (s *Search) UnspacedHex(text string) []byte {
	spelled, err := hex.DecodeString(text)
	if err != nil || len(spelled) < 2 || s.found {
		return nil
	}
	return spelled
}

// AbsentFields returns the paths of the conditions for which no record has had a value. Such a path may be mistyped,
// but a rare field looks the same, so that is no Failure.
func (s *Search) AbsentFields() (paths []string) {
	for _, t := range s.terms {
		if c := t.condition; c != nil && !c.fitted && c.Misread() == nil && !s.found && c.read {
			paths = append(paths, c.Path)
		}
	}
	return paths
}
