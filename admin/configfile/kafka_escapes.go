package configfile

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"

	"strandline/metadata/config"
)

const (
	// escapePattern matches what a backslash begins in Java's properties. A run of \uXXXX is one match, because two of
	// them can be one character.
	escapePattern = `(?:\\u[0-9a-fA-F]{4})+|\\(?s:.)?`
	// jaasLiteralPattern matches the parts of JAAS text that keep their backslashes: quoted text, an option's value
	// without quotes, which may be a password, and comments, in which a quote begins nothing.
	jaasLiteralPattern = `"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|=\s*(?:[^\s"'=;\\]|\\[^\s"'])[^\s"'=;]*|//.*|/\*(?s:.*?)\*/`
	// escapedQuotesPattern matches \"text\". Whoever escapes the quotes has escaped the text for a properties file too.
	escapedQuotesPattern = `\\"(?:[^\\\n]|\\\\\\.|\\.)*?\\"`
)

var (
	// continuedLine also matches an escaped backslash, which continues no line.
	continuedLine = regexp.MustCompile(`\\\\|\\(?:\r\n?|\n)[ \t\f]*`)
	escape        = regexp.MustCompile(escapePattern)
	// The paths in a provider's placeholder keep their backslashes.
	escapeOrPlaceholder = regexp.MustCompile(escapePattern + "|" + placeholder.String())
	escapeOrJAASLiteral = regexp.MustCompile(escapedQuotesPattern + "|" + escapePattern + "|" + jaasLiteralPattern)

	// pemKey matches the keys whose values are hidden like passwords, but are PEM text.
	pemKey = regexp.MustCompile(`ssl\.(keystore\.key|keystore\.certificate\.chain|truststore\.certificates)$`)
	// locationKey matches the keys with paths that pathKey leaves out.
	locationKey = regexp.MustCompile(`\.(location|paths)$`)
)

// readBackslashes returns the value that a variable of Kafka's images gives to key. Those images write the value into
// a properties file, where a backslash continues a line or begins an escape.
//
// Passwords, paths and quoted JAAS text keep their backslashes, because another value would lock a user out or hide
// data. So do the keys that Kafka lacks, which no file for its images has escaped. A line break without a backslash
// stays in the value.
func readBackslashes(key, value string) string {
	definition, _ := config.BrokerKey(withoutListenerPrefix(key))
	isPassword := definition.Type == config.Password && !pemKey.MatchString(key)
	isFileURL := strings.HasPrefix(strings.TrimSpace(value), "file:")
	isPath := pathKey.MatchString(key) || locationKey.MatchString(key) || isFileURL
	switch {
	case definition.Name == "sasl.jaas.config":
		return unescapeMatches(escapeOrJAASLiteral, joinContinuedLines(value))
	case isPassword, isPath, definition.Ours:
		return value
	}
	return unescapeMatches(escapeOrPlaceholder, joinContinuedLines(value))
}

func joinContinuedLines(text string) string {
	return continuedLine.ReplaceAllStringFunc(text, func(match string) string {
		if match == `\\` {
			return match
		}
		return ""
	})
}

// unescapeMatches reads the escapes in each match that begins with a backslash. All other text stays.
func unescapeMatches(pattern *regexp.Regexp, text string) string {
	return pattern.ReplaceAllStringFunc(text, func(match string) string {
		if !strings.HasPrefix(match, `\`) {
			return match
		}
		return escape.ReplaceAllStringFunc(match, unescape)
	})
}

// namedEscapes has the escapes that do not stand for their own character. Java refuses a \u without four digits, so
// that was never written as an escape, and stays.
var namedEscapes = map[string]string{`\t`: "\t", `\n`: "\n", `\r`: "\r", `\f`: "\f", `\u`: `\u`}

// unescape returns what a match of escapePattern stands for.
func unescape(match string) string {
	digits, isUnicode := strings.CutPrefix(match, `\u`)
	if !isUnicode || digits == "" {
		return cmp.Or(namedEscapes[match], match[1:])
	}
	var units []uint16
	for hex := range strings.SplitSeq(digits, `\u`) {
		unit, _ := strconv.ParseUint(hex, 16, 16) // the pattern has checked the digits
		units = append(units, uint16(unit))
	}
	return string(utf16.Decode(units))
}
