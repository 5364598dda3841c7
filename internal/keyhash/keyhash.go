// Package keyhash describes a record's key for the key index of a segment object. An upload stores what Of returns, and
// a search asks with a Probe, so no key travels to a broker. Stored objects depend on Of: its results must never change.
// tiering/segmentobject/FORMAT.md states its rules.
//
// Goroutines: none.
package keyhash

import (
	"bytes"
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"github.com/zeebo/xxh3"
)

// Classes is a set of kinds of keys that a search can find, or must stop at, whatever their hash.
type Classes uint8

// The classes.
const (
	// Binary keys are not text. A schema may decode them.
	Binary Classes = 1 << iota
	// Encoded keys may stand for a text with another hash: JSON with an escape, or pairs of hex digits behind a schema id.
	Encoded
	// Escapable keys can be searched for with escapes: JSON, and text that is not all printable ASCII.
	Escapable
	// Unreadable stands for the keys of a batch that cannot be decoded. Every lookup includes it.
	Unreadable

	// ClassCount is the number of classes.
	ClassCount = iota
)

// Probe asks for the keys that have one of the hashes, or are in one of the classes.
type Probe struct {
	Hashes  []uint64 `json:"hashes"` // rising
	Classes Classes  `json:"classes"`
}

const (
	whiteSpace = " \t\r\n"
	// schemaIDBytes is the size of the zero byte and the schema id before a payload.
	schemaIDBytes = 5
	hexBytesMin   = len("00 00")
)

// Of returns a key's hash and classes. JSON has one hash whatever its white space, and a text in hex has the hash of
// the bytes that it spells.
func Of(key []byte) (hash uint64, classes Classes) {
	switch {
	case isPrintableASCII(key):
	case !isBinary(key):
		classes = Escapable
	case key[0] == 0 && len(key) > schemaIDBytes && maySpellHex(key[schemaIDBytes:]):
		classes = Binary | Encoded
	default:
		classes = Binary
	}
	if StartsAsJSON(key) {
		classes |= Escapable
		if bytes.IndexByte(key, '\\') >= 0 {
			classes |= Encoded
		}
	}
	// The spelled bytes may be hex again. A text and the key that it spells must still end at the same hash.
	for IsHex(key) {
		key, _ = hex.AppendDecode(nil, appendWithoutSpace(nil, key))
	}
	if StartsAsJSON(key) {
		var room [128]byte
		return xxh3.Hash(appendWithoutSpace(room[:0], withoutByteOrderMark(key))), classes
	}
	return xxh3.Hash(key), classes
}

// IsHex reports whether b is two or more pairs of hex digits, with one space between them.
func IsHex(b []byte) bool {
	if len(b) < hexBytesMin || b[2] != ' ' || len(b)%3 != 2 {
		return false
	}
	for i, c := range b {
		isDigit := (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F')
		if (i%3 == 2 && c != ' ') || (i%3 != 2 && !isDigit) {
			return false
		}
	}
	return true
}

// StartsAsJSON reports whether b begins like an object, an array or a string.
func StartsAsJSON(b []byte) bool {
	for _, c := range withoutByteOrderMark(b) {
		if !isSpace(c) {
			return c == '{' || c == '[' || c == '"'
		}
	}
	return false
}

func withoutByteOrderMark(b []byte) []byte { return bytes.TrimPrefix(b, []byte("\ufeff")) }

func isSpace(c byte) bool { return c <= ' ' && strings.IndexByte(whiteSpace, c) >= 0 }

func appendWithoutSpace(out, b []byte) []byte {
	for _, c := range b {
		if !isSpace(c) {
			out = append(out, c)
		}
	}
	return out
}

func isPrintableASCII(b []byte) bool {
	for _, c := range b {
		if c < ' ' || c > '~' {
			return false
		}
	}
	return true
}

// isBinary is the rule of tiering/segmentobject/FORMAT.md for the class Binary.
func isBinary(b []byte) bool {
	for _, c := range b {
		if c < ' ' && !isSpace(c) && c != '\x1b' {
			return true
		}
	}
	return !utf8.Valid(b)
}

// maySpellHex reports whether some schema could decode a payload to a string for which IsHex is true.
func maySpellHex(payload []byte) bool {
	for i := range len(payload) - hexBytesMin + 1 {
		if IsHex(payload[i:][:hexBytesMin]) {
			return true
		}
	}
	// In JSON, a digit or a space may be written as an escape.
	return bytes.Contains(payload, []byte(`\u00`))
}
