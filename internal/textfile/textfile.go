package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// ErrEncoding reports text that cannot be decoded.
var ErrEncoding = errors.New("save the file as UTF-8")

var errUTF32 = fmt.Errorf("the text is UTF-32: %w", ErrEncoding)

// The byte order marks.
const (
	bomUTF8    = "\xef\xbb\xbf"
	bomUTF16LE = "\xff\xfe"
	bomUTF16BE = "\xfe\xff"
	bomUTF32LE = "\xff\xfe\x00\x00"
	bomUTF32BE = "\x00\x00\xfe\xff"
)

// Read returns the text of a file, as Decode does.
func Read(name string) (string, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return "", err
	}
	return Decode(data)
}

// Decode is like Text, but for settings and secrets. Input that is not valid UTF-8 is read as Windows-1252, which
// covers Latin-1, the encoding of Kafka's files.
func Decode(data []byte) (string, error) {
	text, err := Text(data)
	if err == nil && !utf8.ValidString(text) {
		return charmap.Windows1252.NewDecoder().String(text)
	}
	return text, err
}

var blankLines = regexp.MustCompile(`\A(?:[ \t]*\n)+|(?:\n[ \t]*)+\z`)

// TrimBlankLines removes leading and trailing blank lines. Spaces on the remaining lines are kept.
func TrimBlankLines(text string) string { return blankLines.ReplaceAllString(text, "") }

// Text decodes a text file to UTF-8 with \n as the line end. It also drops the
// byte order marks that joining files leaves in the middle, and a final Ctrl-Z.
func Text(data []byte) (string, error) {
	data, err := toUTF8(data)
	return strings.NewReplacer("\r\n", "\n", "\r", "\n", bomUTF8, "").Replace(strings.TrimSuffix(string(data), "\x1a")),
		err
}

// toUTF8 returns the content of a text file as UTF-8. It also recognises UTF-16
// without a byte order mark if the text starts with two ASCII characters. Any
// other content is returned unchanged.
func toUTF8(data []byte) ([]byte, error) {
	head := string(data[:min(len(data), 4)])
	var order unicode.Endianness
	switch {
	case head == bomUTF32LE, head == bomUTF32BE:
		return nil, errUTF32
	case strings.HasPrefix(head, bomUTF16LE), startsAsUTF16(head, 1):
		order = unicode.LittleEndian
	case strings.HasPrefix(head, bomUTF16BE), startsAsUTF16(head, 0):
		order = unicode.BigEndian
	default:
		return bytes.TrimPrefix(data, []byte(bomUTF8)), nil
	}
	if len(data)%2 != 0 {
		return nil, fmt.Errorf("the text is UTF-16 and ends in the middle of a character: %w", ErrEncoding)
	}
	return unicode.UTF16(order, unicode.UseBOM).NewDecoder().Bytes(data)
}

// startsAsUTF16 reports whether head is two 16-bit characters with a zero high byte. highByteIndex is 1 for
// little-endian, else 0.
func startsAsUTF16(head string, highByteIndex int) bool {
	return len(head) == 4 && head[highByteIndex] == 0 && head[highByteIndex+2] == 0 && head[1-highByteIndex] != 0 &&
		head[3-highByteIndex] != 0
}

// NewReader returns a reader that drops a UTF-8 byte order mark and decodes
// UTF-16 that starts with a mark. The reader returns ErrEncoding after a little-endian
// UTF-32 mark. All other input passes unchanged, binary data included. The reader waits
// for more input only while the first bytes can still become a mark, so a short line
// typed at a terminal arrives at once.
func NewReader(r io.Reader) io.Reader { return &reader{source: r} }

type reader struct {
	source  io.Reader
	decoded io.Reader // nil until the first Read
}

func (r *reader) Read(p []byte) (int, error) {
	if r.decoded == nil {
		r.decoded = detectEncoding(bufio.NewReader(r.source))
	}
	return r.decoded.Read(p)
}

// detectEncoding looks at the start of in and returns the reader that decodes it.
func detectEncoding(in *bufio.Reader) io.Reader {
	for n := 1; ; n++ {
		peeked, err := in.Peek(n)
		if err != nil {
			// A terminal reports the end of input only once, so the error is replayed.
			return io.MultiReader(bytes.NewReader(peeked), failedReader{err})
		}
		switch string(peeked) {
		case bomUTF8:
			_, _ = in.Discard(n) // cannot fail: the bytes are buffered
			return in
		case bomUTF16LE, bomUTF16BE:
			if head, _ := in.Peek(len(bomUTF32LE)); string(head) == bomUTF32LE {
				return failedReader{errUTF32}
			}
			return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder().Reader(in)
		case bomUTF8[:1], bomUTF8[:2], bomUTF16LE[:1], bomUTF16BE[:1]:
			continue
		}
		return in
	}
}

type failedReader struct{ err error }

func (f failedReader) Read([]byte) (int, error) { return 0, f.err }
