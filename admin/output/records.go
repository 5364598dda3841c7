package output

import (
	"bytes"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// IsBinary reports whether a key or a value is better shown in hex than as text.
func IsBinary(b []byte) bool {
	return !utf8.Valid(b) ||
		bytes.ContainsFunc(b, func(r rune) bool { return r < ' ' && !strings.ContainsRune("\t\n\r\x1b", r) })
}

// EscapeInvisible replaces control, bidirectional and other invisible characters by their escapes, apart from those in
// kept. A joiner stays where it shapes a script or an emoji.
func EscapeInvisible(text []byte, kept string) string {
	var out strings.Builder
	previous := ' '
	for _, r := range string(text) {
		if unicode.IsGraphic(r) || strings.ContainsRune(kept, r) || joins(previous, r) {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
		previous = r
	}
	return out.String()
}

// joins reports whether r is a zero-width joiner or non-joiner that has an effect after previous. In Latin, Greek or
// Cyrillic text it has none, and would only make two texts look the same.
func joins(previous, r rune) bool {
	const firstJoining = '\u0590'
	return unicode.Is(unicode.Join_Control, r) && previous >= firstJoining && unicode.IsGraphic(previous)
}

// UnescapeJSON reads the escape \/ or \uXXXX, or a surrogate pair, at the start of text. The size is 0 if there is none.
func UnescapeJSON(text []byte) (r rune, size int) {
	if bytes.HasPrefix(text, []byte(`\/`)) {
		return '/', 2
	}
	const unitSize = len(`\u0000`)
	unit := func(b []byte) rune {
		if len(b) < unitSize || b[0] != '\\' || b[1] != 'u' {
			return -1
		}
		n, err := strconv.ParseUint(string(b[2:unitSize]), 16, 16)
		if err != nil {
			return -1
		}
		return rune(n)
	}
	r = unit(text)
	if r < 0 {
		return 0, 0
	}
	if !utf16.IsSurrogate(r) {
		return r, unitSize
	}
	r = utf16.DecodeRune(r, unit(text[unitSize:]))
	if r == unicode.ReplacementChar {
		return 0, 0
	}
	return r, 2 * unitSize
}

// ReadableJSON replaces needless escapes in valid JSON, such as \u00fc, by their characters. The meaning stays the
// same.
func ReadableJSON(text []byte) []byte {
	out := make([]byte, 0, len(text))
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 {
			return append(out, text...)
		}
		out, text = append(out, text[:i]...), text[i:]
		r, size := UnescapeJSON(text)
		previous, _ := utf8.DecodeLastRune(out)
		if size > 0 && r != '"' && r != '\\' && (unicode.IsGraphic(r) || joins(previous, r)) {
			out = utf8.AppendRune(out, r)
		} else {
			size = min(2, len(text)) // the second byte may be a backslash, which begins no escape
			out = append(out, text[:size]...)
		}
		text = text[size:]
	}
}
