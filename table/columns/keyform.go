package columns

import (
	"encoding/json/jsontext"
	"fmt"
	"hash/crc32"
	"strings"
)

// PlainKey is the form of a key that shows neither a schema nor fields.
const PlainKey = "plain bytes"

// keyFormBytesMax bounds the part of a form that lists a key's fields.
const keyFormBytesMax = 200

var keyFieldTypes = map[jsontext.Kind]string{
	'"': "string",
	'0': "number",
	't': "boolean",
	'f': "boolean",
	'{': "object",
	'[': "array",
}

// KeyForm describes what a key without a schema id holds beside its values. Two keys of different forms have different
// bytes, even if they name one row. It returns "" if a null field hides the form. Tables store the text, so it must
// not change.
func (e *Events) KeyForm(key []byte) string {
	var fields []string
	var members eventMembers
	hasNull := false
	err := e.json.visitMembers(key, func(name, text []byte) {
		members.add(name, text)
		hasNull = hasNull || text == nil
		fields = append(fields, string(name)+":"+keyFieldTypes[jsontext.Value(text).Kind()])
	})
	switch {
	case err != nil:
		return PlainKey
	case members.isWrapper():
		return fmt.Sprintf("JSON with the schema %08x", crc32.ChecksumIEEE(members.schema))
	case hasNull:
		return ""
	}
	list := strings.Join(fields, " ")
	if len(list) > keyFormBytesMax {
		list = fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(list)))
	}
	return "JSON with the fields " + strings.ToValidUTF8(list, "?")
}
