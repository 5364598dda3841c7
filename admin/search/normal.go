package search

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf8"

	"strandline/admin/output"
)

const punctuation, whiteSpace = "{}[]:,", " \t\r\n"

var byteOrderMark = []byte("\ufeff")

// firstMark is the first of the bytes that stand for punctuation in normal JSON. UTF-8 has no such bytes.
const firstMark = 0xf8

// appendNormal appends JSON, or any piece of it, in a form that does not depend on how it was written. Strings lose
// their escapes. Punctuation outside strings loses the white space around it, and becomes a mark. Without the marks, a
// search for "a, b" would find the string "a,b".
func appendNormal(out, text []byte, inString bool) []byte {
	for len(text) > 0 {
		c, size := text[0], 1
		switch {
		case c == '"':
			inString = !inString
			out = append(out, c)
		case inString && c == '\\':
			var r rune
			r, size = unescape(text)
			out = utf8.AppendRune(out, r)
		case inString:
			size = plainPrefix(text)
			out = append(out, text[:size]...)
		case strings.IndexByte(punctuation, c) >= 0:
			out = bytes.TrimRight(out, whiteSpace)
			out = append(out, firstMark+byte(strings.IndexByte(punctuation, c)))
			size = len(text) - len(bytes.TrimLeft(text[1:], whiteSpace))
		default:
			out = append(out, c)
		}
		text = text[size:]
	}
	return out
}

// plainPrefix counts the bytes before the first quote or backslash.
func plainPrefix(text []byte) int {
	for i, c := range text {
		if c == '"' || c == '\\' {
			return i
		}
	}
	return len(text)
}

// unescape reads the escape that text begins with: one of JSON's, or one of output.EscapeInvisible's. A backslash that
// begins neither stands for itself.
func unescape(text []byte) (r rune, size int) {
	if r, size = output.UnescapeJSON(text); size > 0 {
		return r, size
	}
	escape := string(text[:min(len(text), len(`\U0010ffff`))])
	r, _, rest, err := strconv.UnquoteChar(escape, '"')
	if err != nil {
		return '\\', 1
	}
	return r, len(escape) - len(rest)
}
