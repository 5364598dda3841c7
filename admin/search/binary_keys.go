package search

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"strandline/admin/output"
)

// shownBytesMax limits the hex of a key or value in a message.
const shownBytesMax = 48

// isBlindTo reports whether a key or value that nothing decodes may stand for the term, although its bytes do not
// match. The bytes of the integer 4707 do not hold the text 4707. A single pair of digits is taken for a number, unless
// the data has one byte.
func (t *term) isBlindTo(data []byte) bool {
	namesBytes := len(t.hex) > 1 || len(t.hex) == len(data)
	return !namesBytes && output.IsBinary(data) && !output.IsBinary([]byte(t.text))
}

func hexStart(data []byte) string {
	if len(data) > shownBytesMax {
		return fmt.Sprintf("% x ...", data[:shownBytesMax])
	}
	return fmt.Sprintf("% x", data)
}

func binaryKeyError(place, text string, key []byte) error {
	remedy := "search for the key's bytes in that form" + hexOf(text, len(key))
	switch place {
	case "keyfield":
		remedy = "search in the key for its bytes in that form"
	case "":
		remedy = "search only the value, or for the key's bytes in that form"
	}
	return fmt.Errorf("no schema decodes the binary key '%s', so a text may miss it; %s, "+
		"or give its registry with --schema-registry", hexStart(key), remedy)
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
	if len(text) > 1 && len(text) <= shownBytesMax {
		forms = append(forms, fmt.Sprintf("'% x' as text", text))
	}
	if forms == nil {
		return ""
	}
	return " (yours is " + strings.Join(forms, ", and ") + ")"
}

// integerBytes are the sizes of Java's Short, Integer and Long.
var integerBytes = []int{2, 4, 8}
