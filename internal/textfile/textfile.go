package textfile

import (
	"errors"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var errNUL = errors.New("the file has a NUL character; save it as UTF-8")

// Read returns the text of a file, as Decode does. It refuses a NUL, which would hide a key or change a secret.
func Read(name string) (string, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return "", err
	}
	text := Decode(data)
	if strings.ContainsRune(text, 0) {
		return "", errNUL
	}
	return text, nil
}

// Decode is like Text, but for settings and secrets. Input that is not valid UTF-8 is read as Windows-1252, which
// covers Latin-1, the encoding of Kafka's files.
func Decode(data []byte) string {
	text := Text(data)
	if !utf8.ValidString(text) {
		text, _ = charmap.Windows1252.NewDecoder().String(text) // cannot fail: each byte gives a character
	}
	return text
}

var blankLines = regexp.MustCompile(`\A(?:[ \t]*\n)+|(?:\n[ \t]*)+\z`)

// TrimBlankLines removes leading and trailing blank lines. Spaces on the remaining lines are kept.
func TrimBlankLines(text string) string { return blankLines.ReplaceAllString(text, "") }

// Text decodes a text file as NewReader does, and makes \n the line end. It also drops the byte order marks that
// joining files leaves in the middle, and a final Ctrl-Z.
func Text(data []byte) string {
	data, _, _ = transform.Bytes(newDecoder(), data) // cannot fail: broken UTF-16 becomes U+FFFD
	return strings.NewReplacer("\r\n", "\n", "\r", "\n", "\uFEFF", "").Replace(strings.TrimSuffix(string(data), "\x1a"))
}

// NewReader returns a reader that drops a UTF-8 byte order mark, and decodes UTF-16 that starts with a mark. All other
// input passes unchanged, binary data included. Its first Read waits for three bytes or the end of the input.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, newDecoder()) }

// newDecoder leaves text without a mark alone. A UTF-8 decoder would turn Latin-1's letters into U+FFFD.
func newDecoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }
