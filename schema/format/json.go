package format

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// jsonObject is a JSON object that keeps the order of its members. The other JSON
// values are nil, bool, json.Number, string and []any.
type jsonObject struct {
	keys   []string
	values map[string]any
}

func newJSONObject() *jsonObject { return &jsonObject{values: map[string]any{}} }

func (o *jsonObject) set(key string, value any) {
	if _, ok := o.values[key]; !ok {
		o.keys = append(o.keys, key)
	}
	o.values[key] = value
}

func (o *jsonObject) drop(keys ...string) {
	for _, key := range keys {
		if i := slices.Index(o.keys, key); i >= 0 {
			o.keys = slices.Delete(o.keys, i, i+1)
			delete(o.values, key)
		}
	}
}

// readSchemaJSON parses JSON as leniently as Confluent's registry. The last of two members
// with one name wins, and half of a surrogate pair is accepted.
func readSchemaJSON(text string) (any, error) {
	return readJSON([]byte(text), true, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// readJSON parses exactly one JSON value within the size limits. If buildTree is false, it only validates the text.
func readJSON(text []byte, buildTree bool, options ...jsontext.Options) (any, error) {
	d := jsontext.NewDecoder(bytes.NewBuffer(text), options...)
	value, err := readValue(d, new(ValueBudget()), buildTree)
	if err == nil && len(bytes.TrimSpace(text[d.InputOffset():])) > 0 {
		return nil, fmt.Errorf("not JSON: more text follows the value at byte %d", d.InputOffset())
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return nil, prefixFieldPath(jsonPointerToPath(slices.Collect(syntax.JSONPointer.Tokens())),
			fieldErrorf("not JSON: %v at byte %d", syntax.Err, syntax.ByteOffset))
	}
	if errors.Is(err, io.EOF) {
		return nil, errors.New("not JSON: the text is empty")
	}
	return value, err
}

func readValue(d *jsontext.Decoder, b *Budget, buildTree bool) (any, error) {
	token, err := d.ReadToken()
	if err == nil {
		err = b.spendOnItem(d.StackDepth(), 0)
	}
	if err != nil {
		return nil, err
	}
	switch token.Kind() {
	case 'n':
		return nil, nil
	case 't', 'f':
		return token.Bool(), nil
	case '"':
		return token.String(), nil
	case '0':
		if !withinDigitLimit(token.String()) {
			return nil, prefixFieldPath(jsonPointerToPath(slices.Collect(d.StackPointer().Tokens())),
				fieldErrorf("the number has too many digits"))
		}
		return json.Number(token.String()), nil
	case '[':
		list := []any{}
		for d.PeekKind() != ']' {
			item, err := readValue(d, b, buildTree)
			if err != nil {
				return nil, err
			}
			if buildTree {
				list = append(list, item)
			}
		}
		_, err = d.ReadToken()
		return list, err
	}
	o := newJSONObject()
	for {
		if token, err = d.ReadToken(); err != nil || token.Kind() == '}' {
			return o, err
		}
		key := token.String()
		value, err := readValue(d, b, buildTree)
		if err != nil {
			return nil, err
		}
		if buildTree {
			o.set(key, value)
		}
	}
}

// maxDigits bounds the length and the exponent of a number, so that exact arithmetic on it is cheap.
const maxDigits = 2000

func withinDigitLimit(number string) bool {
	if i := strings.IndexAny(number, "eE"); i >= 0 {
		if exponent, err := strconv.Atoi(number[i+1:]); err != nil || exponent > maxDigits || exponent < -maxDigits {
			return false
		}
	}
	return len(number) <= maxDigits
}

// jsonPointerToPath writes the tokens of a JSON pointer as a field's path.
func jsonPointerToPath(tokens []string) (path string) {
	for _, token := range tokens {
		if _, err := strconv.ParseUint(token, 10, 32); err == nil {
			token = "[" + token + "]"
		}
		path = abbreviate(joinPath(path, token))
	}
	return path
}

// appendJSON writes compact JSON, with the members of objects in their own order or sorted.
func appendJSON(out []byte, value any, sortKeys bool) []byte {
	switch v := value.(type) {
	case bool:
		return strconv.AppendBool(out, v)
	case json.Number:
		return append(out, v...)
	case string:
		out, _ = jsontext.AppendQuote(out, v) // the callers have checked that v is UTF-8
		return out
	case []any:
		out = append(out, '[')
		for i, item := range v {
			if i > 0 {
				out = append(out, ',')
			}
			out = appendJSON(out, item, sortKeys)
		}
		return append(out, ']')
	case *jsonObject:
		keys := v.keys
		if sortKeys {
			keys = slices.Sorted(maps.Keys(v.values))
		}
		out = append(out, '{')
		for i, key := range keys {
			if i > 0 {
				out = append(out, ',')
			}
			out = appendJSON(append(appendJSON(out, key, false), ':'), v.values[key], sortKeys)
		}
		return append(out, '}')
	}
	return append(out, "null"...)
}

// describeJSON describes a JSON value briefly, for an error.
func describeJSON(value any) string {
	switch v := value.(type) {
	case string:
		value = abbreviate(v)
	case *jsonObject:
		return "an object"
	case []any:
		return "an array"
	}
	text := string(appendJSON(nil, value, false))
	if len(text) > 60 {
		return strings.ToValidUTF8(text[:60], "") + "..."
	}
	return text
}

// compactJSON checks JSON against the bounds, and removes its white space.
func compactJSON(text []byte) ([]byte, error) {
	if _, err := readJSON(text, false); err != nil {
		return nil, err
	}
	return jsontext.AppendFormat(nil, bytes.TrimSpace(text))
}

// quotedSize returns the size of bytes in a JSON string. In Latin-1, each byte is one character.
func quotedSize(raw []byte, latin1 bool) int {
	size := len(raw)
	for _, c := range raw {
		if c == '"' || c == '\\' || c == '\n' || (latin1 && c > 0x7f) {
			size++
		} else if c < ' ' {
			size += len("u0000")
		}
	}
	return size
}
