package columns

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"uuid"
)

// DefaultPlaceholder is the default of Debezium's unavailable.value.placeholder. It stands for a large value of
// PostgreSQL that an update has not changed.
const DefaultPlaceholder = "__debezium_unavailable_value"

// Placeholder knows what Debezium writes, in each type, for one unavailable.value.placeholder.
type Placeholder struct {
	bytes []byte
	// texts are the bytes themselves, their text, their form in JSON, the UUID that Debezium derives from them, and the
	// JSON text of an hstore.
	texts []string
}

var defaultPlaceholder, _ = ParsePlaceholder(DefaultPlaceholder)

// ParsePlaceholder reads the value of unavailable.value.placeholder, as the connector for PostgreSQL does.
func ParsePlaceholder(setting string) (_ *Placeholder, err error) {
	bytes := []byte(setting)
	if digits, isHex := strings.CutPrefix(setting, "hex:"); isHex {
		if bytes, err = hex.DecodeString(digits); err != nil {
			return nil, errors.New("want hex: and then pairs of hexadecimal digits")
		}
	}
	if len(bytes) == 0 {
		return nil, errors.New("an empty placeholder cannot be told from an empty value; give the connector another one")
	}
	id := uuid.UUID(md5.Sum(bytes)) // version 3 without a namespace, which the library cannot make
	id[6] = id[6]&0x0f | 0x30
	id[8] = id[8]&0x3f | 0x80
	text := string([]rune(string(bytes))) // replaces what is not UTF-8
	quoted := string(appendQuoted(nil, text))
	hstore := "{" + quoted + ":" + quoted + "}"
	texts := []string{string(bytes), text, base64.StdEncoding.EncodeToString(bytes), id.String(), hstore}
	return &Placeholder{bytes, texts}, nil
}

var errUnavailableValue = FixedError(
	"the database has not sent this large value, because it has not changed; set REPLICA IDENTITY FULL on the source table",
)

// removePlaceholders makes each field of a row null that holds the default placeholder or the other one, and records
// the loss. other may be nil.
func (d *decoding) removePlaceholders(row *node, v *value, other *Placeholder) {
	if row.kind != kindStruct || !v.set {
		return
	}
	for i, f := range row.fields {
		if defaultPlaceholder.matches(f.node, &v.children[i]) || (other != nil && other.matches(f.node, &v.children[i])) {
			v.children[i] = value{}
			d.lost = wrapErrorWithField(f.name, errUnavailableValue)
		}
	}
}

// matches knows Debezium's forms. Text and bytes are the placeholder. An hstore has it as its only key and value. An
// array has it as its only element, or has one number for each of its bytes.
func (p *Placeholder) matches(t *node, v *value) bool {
	if !v.set {
		return false
	}
	switch t = t.unwrapOptional(); t.kind {
	case kindString, kindBinary:
		return p.isText(v.bytes)
	case kindJSON:
		return p.matchesJSON(v.bytes)
	case kindMap:
		return p.isPair(v.children)
	case kindList:
		return p.matchesList(t.fields[0].unwrapOptional(), v.children)
	default:
		return false
	}
}

func (p *Placeholder) isText(text []byte) bool {
	return slices.ContainsFunc(p.texts, func(form string) bool { return form == string(text) })
}

func (p *Placeholder) isPair(pair []value) bool {
	return len(pair) == 2 && p.isText(pair[0].bytes) && p.isText(pair[1].bytes)
}

func (p *Placeholder) matchesList(element *node, elements []value) bool {
	if len(elements) == 1 {
		isMapEntry := element.kind == kindStruct && p.isPair(elements[0].children) // as Connect's converters write a map
		if isMapEntry || p.matches(element, &elements[0]) {
			return true
		}
	}
	return slices.EqualFunc(elements, p.bytes, func(v value, b byte) bool { return isNumber(element, &v, int8(b)) })
}

// isNumber reports whether Debezium has sent the number n. Java's bytes have a sign.
func isNumber(t *node, v *value, n int8) bool {
	if !v.set {
		return false
	}
	switch t.kind {
	case kindInt, kindLong, kindDate:
		return v.n == int64(n)
	case kindTime, kindTimestamp, kindTimestampTz: // microseconds or milliseconds
		return v.n == int64(n) || v.n == int64(n)*1000
	case kindString:
		if t.encoded == nil { // only a decimal's text is derived
			return false
		}
	}
	text, _ := scalarText(t, v)
	number, err := strconv.ParseFloat(text, 64)
	return err == nil && number == float64(n)
}

// matchesJSON reads JSON that no schema describes.
func (p *Placeholder) matchesJSON(text []byte) bool {
	const jsonBytesPerByte, framingBytes = 12, 64 // twice an escape of the form \u0000
	var parsed any
	if len(text) > jsonBytesPerByte*len(p.bytes)+framingBytes || json.Unmarshal(text, &parsed) != nil {
		return false
	}
	isText := func(x any) bool { s, ok := x.(string); return ok && slices.Contains(p.texts, s) }
	switch x := parsed.(type) {
	case map[string]any:
		return len(x) == 1 && slices.ContainsFunc(p.texts, func(key string) bool { return isText(x[key]) })
	case []any:
		isByte := func(element any, b byte) bool { return element == float64(int8(b)) }
		return (len(x) == 1 && isText(x[0])) || slices.EqualFunc(x, p.bytes, isByte)
	}
	return isText(parsed)
}
