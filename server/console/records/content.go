package records

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"
	"unicode/utf8"

	"strandline/admin/output"
	"strandline/server/console/records/scan"
)

// cellBytesMax is the maximum number of bytes of a record's key, value or header shown in a table cell.
const cellBytesMax = 240

// fieldContent is a key, a value or a part of a header as a page shows it.
type fieldContent struct {
	scan.Field
	Kind string // null, empty, JSON, text or hex
}

func contentOf(f scan.Field) fieldContent {
	text := f.Bytes
	if f.Cut() {
		text = trimPartialRune(text)
	}
	switch {
	case f.Bytes == nil:
		return fieldContent{f, "null"}
	case f.Size == 0:
		return fieldContent{f, "empty"}
	case output.IsBinary(text):
		return fieldContent{f, "hex"}
	case !f.Cut() && output.IsIndentableJSON(text):
		return fieldContent{f, "JSON"}
	}
	return fieldContent{scan.Field{Bytes: text, Size: f.Size}, "text"}
}

// trimPartialRune removes an incomplete UTF-8 character from the end of truncated bytes.
func trimPartialRune(b []byte) []byte {
	for i := len(b) - 1; i >= max(0, len(b)-utf8.UTFMax); i-- {
		if utf8.RuneStart(b[i]) && !utf8.FullRune(b[i:]) {
			return b[:i]
		}
	}
	return b
}

// Line returns the start of the content as one line, for a table cell.
func (c fieldContent) Line() string {
	b, line := c.Bytes[:min(len(c.Bytes), cellBytesMax)], ""
	switch c.Kind {
	case "hex":
		b = b[:min(len(b), cellBytesMax/3)]
		line = fmt.Sprintf("% x", b)
	case "JSON":
		var compact bytes.Buffer
		_ = json.Compact(&compact, output.ReadableJSON(c.Bytes)) // c.Bytes is known to be valid JSON
		return fieldContent{scan.Field{Bytes: compact.Bytes(), Size: compact.Len()}, "text"}.Line()
	default:
		line = output.EscapeInvisible(trimPartialRune(b), "")
	}
	if len(b) < c.Size {
		line += "…"
	}
	return line
}

// Block returns the content as formatted lines. JSON changes only in its white space and its needless escapes.
func (c fieldContent) Block() string {
	switch c.Kind {
	case "hex":
		return hex.Dump(c.Bytes)
	case "JSON":
		var indented bytes.Buffer
		_ = json.Indent(&indented, output.ReadableJSON(bytes.TrimSpace(c.Bytes)), "", "  ") // it is valid JSON
		return output.EscapeInvisible(indented.Bytes(), "\n")
	}
	return output.EscapeInvisible(c.Bytes, "\n\t")
}

// Stored returns JSON as it is stored, or "" unless Block has replaced some of its escapes.
func (c fieldContent) Stored() string {
	if c.Kind != "JSON" || bytes.Equal(output.ReadableJSON(c.Bytes), c.Bytes) {
		return ""
	}
	return output.EscapeInvisible(c.Bytes, "\n\t")
}

func formatTimestamp(millis int64) string {
	if millis < 0 {
		return "none"
	}
	return time.UnixMilli(millis).UTC().Format("2006-01-02 15:04:05.000")
}
