package wire

import (
	"fmt"
	"strconv"
	"strings"
)

// Bounds on one request, whatever its size (W4).
const (
	// MaxRequestArrayElements bounds the array elements of a request, all levels together.
	MaxRequestArrayElements = 1_000_000
	// MaxRequestTaggedFields bounds the tagged fields of a request.
	MaxRequestTaggedFields = 20_000
)

// field describes one field of a request, in just enough detail to count the array elements before a decoder allocates
// them.
type field struct {
	kind     fieldKind
	bytes    int // size of a fixedField
	nullable bool
	min, max int16 // versions that have the field
	fields   []field
}

type fieldKind uint8

const (
	fixedField fieldKind = iota
	stringField
	bytesField
	structArrayField // in flexible versions, each struct ends in tagged fields
	scalarArrayField
	nullableStructField
)

// Shape lists a request's fields, so that CheckShape can bound it before decoding.
type Shape []field

// ParseShape parses a shape, and panics on a mistake. Words are fields: i8 i16 i32
// i64 uuid str bytes; a '?' makes one nullable; '@from-to' limits it to some
// versions; '[ ]' is an array of structs, '( )' an array of values, '{ }' a
// nullable struct.
func ParseShape(text string) Shape {
	fields, rest := parseShapeFields(strings.Fields(text), "")
	if len(rest) > 0 {
		panic("wire: unbalanced shape " + text)
	}
	return fields
}

func parseShapeFields(words []string, closingToken string) ([]field, []string) {
	var fields []field
	for len(words) > 0 {
		word, versions, _ := strings.Cut(words[0], "@")
		words = words[1:]
		if word == closingToken {
			return fields, append([]string{"@" + versions}, words...)
		}
		f := field{}
		switch word {
		case "[", "(", "{":
			f.kind = map[string]fieldKind{"[": structArrayField, "(": scalarArrayField, "{": nullableStructField}[word]
			f.fields, words = parseShapeFields(words, map[string]string{"[": "]", "(": ")", "{": "}"}[word])
			versions, words = words[0][1:], words[1:]
		default:
			f.kind, f.bytes, f.nullable = parseScalarType(word)
		}
		f.min, f.max = versionBounds(versions)
		fields = append(fields, f)
	}
	return fields, nil
}

func parseScalarType(word string) (kind fieldKind, bytes int, nullable bool) {
	word, nullable = strings.CutSuffix(word, "?")
	switch word {
	case "i8":
		return fixedField, 1, nullable
	case "i16":
		return fixedField, 2, nullable
	case "i32":
		return fixedField, 4, nullable
	case "i64":
		return fixedField, 8, nullable
	case "uuid":
		return fixedField, 16, nullable
	case "str":
		return stringField, 0, nullable
	case "bytes":
		return bytesField, 0, nullable
	}
	panic("wire: unknown shape " + word)
}

func versionBounds(s string) (lowest, highest int16) {
	from, to, _ := strings.Cut(s, "-")
	lowest, highest = 0, 1<<15-1
	if n, err := strconv.Atoi(from); err == nil {
		lowest = int16(n)
	}
	if n, err := strconv.Atoi(to); err == nil {
		highest = int16(n)
	}
	return lowest, highest
}

// CheckShape scans a request's body without allocating. It returns ErrMalformed if the body is truncated or declares
// too many array elements or tagged fields. So it does for a string above StringBytesMax, as Apache Kafka does.
// Decoding a body that passes costs time and memory proportional to its size.
func (a *API) CheckShape(q *Request) error {
	w := shapeWalker{
		cursor:   cursor{b: q.Body},
		version:  q.Version,
		flexible: a.IsFlexible(q.Version),
		left:     MaxRequestArrayElements,
	}
	w.fields(a.Shape, true)
	if w.bad {
		return fmt.Errorf("%w: body of %s version %d", ErrMalformed, a.Name, q.Version)
	}
	if w.longestString > StringBytesMax {
		return fmt.Errorf("%w: %s version %d has a string of %d bytes, and at most %d are allowed",
			ErrMalformed, a.Name, q.Version, w.longestString, StringBytesMax)
	}
	return nil
}

// Bounds on one response that this broker reads as a client.
const (
	maxResponseArrayElements = 2_000_000 // the metadata of about 250,000 partitions
	maxResponseTaggedBytes   = 1 << 20   // tagged fields may hold arrays, which a Shape does not describe
)

// CheckResponse does for a response what CheckShape does for a request. frame begins with the correlation id.
func (s Shape) CheckResponse(frame []byte, version int16, flexible bool) error {
	w := shapeWalker{cursor: cursor{b: frame}, version: version, flexible: flexible, left: maxResponseArrayElements}
	w.fields([]field{{bytes: 4, max: version}}, true) // the header
	w.fields(s, true)
	if w.bad || w.taggedBytes > maxResponseTaggedBytes {
		return ErrMalformed
	}
	return nil
}

type shapeWalker struct {
	cursor
	version  int16
	flexible bool
	left     int // array elements left before MaxRequestArrayElements

	longestString int
}

func (w *shapeWalker) fields(fields []field, tagged bool) {
	for i := range fields {
		if w.bad {
			return
		}
		f := &fields[i]
		if w.version < f.min || w.version > f.max {
			continue
		}
		switch f.kind {
		case fixedField:
			w.take(f.bytes)
		case stringField:
			w.longestString = max(w.longestString, len(w.take(w.length(true))))
		case bytesField:
			w.take(w.length(false))
		case structArrayField, scalarArrayField:
			w.array(f)
		case nullableStructField:
			if v := w.take(1); v != nil && int8(v[0]) >= 0 {
				w.fields(f.fields, true)
			}
		}
	}
	if tagged && w.flexible {
		w.skipTags()
	}
}

func (w *shapeWalker) array(f *field) {
	n := w.length(false)
	if w.left -= n; w.left < 0 || n > len(w.b) {
		w.bad, w.b = true, nil
		return
	}
	for ; n > 0 && !w.bad; n-- {
		w.fields(f.fields, f.kind == structArrayField)
	}
}

// length reads a classic or compact length. It returns 0 for null.
func (w *shapeWalker) length(isInt16 bool) int {
	n := 0
	switch {
	case w.flexible:
		n = w.uvarint() - 1
	case isInt16:
		n = int(w.int16())
	default:
		n = int(w.int32())
	}
	return max(n, 0)
}
