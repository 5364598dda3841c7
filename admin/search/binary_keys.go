package search

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"strandline/admin/output"
)

// shownKeyBytesMax limits the hex of a key in a message.
const shownKeyBytesMax = 48

// Doubt returns an error about the first record that may have matched, had anything decoded its binary key. The integer
// 4707 is such a key: its bytes do not hold the text 4707. The error says how to name those keys.
func (s *Search) Doubt() error { return s.doubt }

// MustStop reports whether Doubt spoils the result, whatever else is found. It does where the whole key or its field
// decides, because users erase and export by those.
func (s *Search) MustStop() bool {
	return s.doubt != nil && (s.place == "exact" || s.place == "keyfield")
}

// EndsInDoubt reports whether Doubt spoils a search that has ended. A part of a key can be found in its bytes, as in a
// windowed key of Kafka Streams. But if none was, the empty result proves nothing.
func (s *Search) EndsInDoubt() bool { return s.doubt != nil && s.place == "key" && !s.found }

// isBlindTo reports whether a key that nothing decodes may stand for the term, although its bytes do not match.
// A single pair of digits is taken for a number, unless the key has one byte.
func (t *term) isBlindTo(key []byte) bool {
	namesBytes := len(t.hex) > 1 || len(t.hex) == len(key)
	return !namesBytes && output.IsBinary(key) && !output.IsBinary([]byte(t.text))
}

func binaryKeyError(place, text string, key []byte) error {
	shown := fmt.Sprintf("% x", key[:min(len(key), shownKeyBytesMax)])
	if len(key) > shownKeyBytesMax {
		shown += " ..."
	}
	remedy := "search for the key's bytes in that form" + hexOf(text, len(key))
	switch place {
	case "keyfield":
		remedy = "search in the key for its bytes in that form"
	case "":
		remedy = "search only the value, or for the key's bytes in that form"
	}
	return fmt.Errorf("no schema decodes the binary key '%s', so a text may miss it; %s, "+
		"or give consume its registry with --schema-registry", shown, remedy)
}

// hexOf returns words that spell a text in hex: as an integer of a key's size if it can be one, and as text for a topic
// that has both kinds of keys.
func hexOf(text string, keyBytes int) string {
	var forms []string
	n, err := strconv.ParseInt(text, 10, 8*min(keyBytes, 8))
	isInteger := err == nil && strconv.FormatInt(n, 10) == text // digits after leading zeros may be hex already
	if isInteger && slices.Contains(integerBytes, keyBytes) {
		forms = append(
			forms,
			fmt.Sprintf("'% x' as an integer", binary.BigEndian.AppendUint64(nil, uint64(n))[8-keyBytes:]),
		)
	}
	if len(text) > 1 && len(text) <= shownKeyBytesMax {
		forms = append(forms, fmt.Sprintf("'% x' as text", text))
	}
	if forms == nil {
		return ""
	}
	return " (yours is " + strings.Join(forms, ", and ") + ")"
}

// integerBytes are the sizes of Java's Short, Integer and Long.
var integerBytes = []int{2, 4, 8}
