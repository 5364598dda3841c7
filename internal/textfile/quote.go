package textfile

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// QuoteName returns a name that somebody else has chosen, for use in a message or a table. It quotes the name if that
// could pass for a line or for a command: commands stand in backquotes, or begin a line.
func QuoteName(name string) string {
	looksLikeCommand := strings.Contains(name, "`") || strings.HasPrefix(strings.TrimLeft(name, " "), "strandline ")
	if looksLikeCommand || QuoteUnprintable(name) != name {
		return Quote(name)
	}
	return name
}

// Quote is strconv.Quote, but also escapes backquotes.
func Quote(text string) string { return EscapeBackquotes(strconv.Quote(text)) }

// EscapeBackquotes returns a text in which nothing is marked as a command.
func EscapeBackquotes(text string) string { return strings.ReplaceAll(text, "`", `\x60`) }

// QuoteUnprintable returns name as it is, or quoted if it has invisible characters or invalid UTF-8. It keeps the
// commands in a message.
func QuoteUnprintable(name string) string {
	if utf8.ValidString(name) && strings.IndexFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) < 0 {
		return name
	}
	return strconv.Quote(name)
}
