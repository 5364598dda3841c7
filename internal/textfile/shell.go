package textfile

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// ShellQuote quotes a word so that it can be pasted into a shell.
func ShellQuote(word string) string {
	plain := func(r rune) bool {
		return (r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r))) || strings.ContainsRune("-_.:@/+,", r)
	}
	switch {
	case QuoteUnprintable(word) != word || strings.Contains(word, "`"):
		quoted := Quote(word)
		escaped := strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
		return "$'" + strings.ReplaceAll(escaped, "'", `\'`) + "'"
	case word == "" || strings.ContainsFunc(word, func(r rune) bool { return !plain(r) }):
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return word
}
