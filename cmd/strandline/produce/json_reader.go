package produce

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"strandline/admin/output"
	"strandline/internal/textfile"
)

var errRecordTooLong = errors.New("the record is too long")

// jsonReader cuts a stream into JSON objects, which may span lines or share one. It holds one object at a time.
type jsonReader struct {
	in      *bufio.Reader
	decoder *jsontext.Decoder
	limit   int // the most bytes in one object
	taken   int // the bytes read of the current object
	// first and last are the lines on which the current object begins and ends.
	first, last int
}

func newJSONReader(in io.Reader, limit int) *jsonReader {
	r := &jsonReader{in: bufio.NewReaderSize(textfile.NewReader(in), 64<<10), limit: limit, last: 1}
	r.decoder = jsontext.NewDecoder(r)
	return r
}

// next returns the next object, which is valid until the next call. At the end it returns io.EOF.
func (r *jsonReader) next() ([]byte, error) {
	c, err := r.skipBlanks()
	r.first, r.taken = r.last, 0
	switch {
	case err != nil:
		return nil, err
	case c == '[':
		return nil, errors.New("it is a JSON array; `jq -c '.[]'` turns that into one object for each record")
	case c == utf8.RuneError:
		return nil, errors.New("it is not text; unpack a compressed file, and convert files to UTF-8 before you join them")
	case c != '{':
		return nil, fmt.Errorf(
			"it begins with %q and is not a JSON object; want the output of `strandline consume -o json`", c)
	}
	text, err := r.decoder.ReadValue()
	if err != nil {
		return nil, r.explain(err)
	}
	return text, nil
}

// skipBlanks skips what lies between objects, and returns the next character without consuming it. Joined files have
// byte order marks there too.
func (r *jsonReader) skipBlanks() (rune, error) {
	for previous := rune(0); ; {
		c, _, err := r.in.ReadRune()
		if err != nil {
			return 0, err
		}
		switch string(c) {
		case "\r", "\n":
			if c == '\r' || previous != '\r' {
				r.last++
			}
		case " ", "\t", byteOrderMark:
		default:
			return c, r.in.UnreadRune()
		}
		previous = c
	}
}

// Read feeds the decoder. It stops after each closing brace, so the decoder never takes a byte beyond its object.
func (r *jsonReader) Read(p []byte) (int, error) {
	if r.taken > r.limit {
		return 0, errRecordTooLong
	}
	if _, err := r.in.Peek(1); err != nil {
		return 0, err
	}
	part, _ := r.in.Peek(min(len(p), r.in.Buffered())) // cannot fail: the bytes are buffered
	if i := bytes.IndexByte(part, '}'); i >= 0 {
		part = part[:i+1]
	}
	r.last += bytes.Count(part, []byte("\n"))
	r.taken += len(part)
	return r.in.Discard(copy(p, part))
}

// explain names the likely cause of the decoder's error.
func (r *jsonReader) explain(err error) error {
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case errors.Is(err, errRecordTooLong):
		return fmt.Errorf("it is longer than the limit of %s", output.SizeText(int64(r.limit)))
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the input ends in the middle of this record; the file was cut short")
	case !ok:
		return err
	}
	text := r.decoder.UnreadBuffer()
	at := min(max(syntax.ByteOffset-r.decoder.InputOffset(), 0), int64(len(text)))
	if c, _ := utf8.DecodeRune(text[at:]); c == '\n' || c == '\r' {
		return errors.New("a line ends inside a string; the record was cut short, or a program has wrapped long lines")
	}
	return fmt.Errorf("it is not valid JSON: %w", output.EscapeError(syntax.Err))
}
