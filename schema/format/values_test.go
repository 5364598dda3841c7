package format

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
)

func parse(t testing.TB, kind Type, text string, imports ...string) *Schema {
	t.Helper()
	s, err := Parse(source(kind, text, imports...))
	require.NoError(t, err)
	return s
}

// source takes imports as pairs of a name and a text.
func source(kind Type, text string, imports ...string) Source {
	s := Source{Type: kind, Text: text}
	for i := 0; i < len(imports); i += 2 {
		s.Imports = append(s.Imports, Import{imports[i], Source{Type: kind, Text: imports[i+1]}})
	}
	return s
}

func avroField(kind string) string {
	return `{"type":"record","name":"R","fields":[{"name":"f","type":` + kind + `}]}`
}

func logical(base, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, base, name)
}

const (
	price   = `{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}`
	twoPets = `[{"type":"record","name":"a.Cat","fields":[{"name":"n","type":"int"}]},{"type":"record","name":"a.Dog","fields":[{"name":"n","type":"int"}]}]`
)

var avroValues = []struct{ kind, in, out, wire string }{
	{`"long"`, `9223372036854775807`, "", "feffffffffffffffff01"},
	{`"int"`, `1e2`, `100`, "c801"},
	{`"double"`, `"NaN"`, "", "000000000000f87f"},
	{`"float"`, `"NaN"`, "", "0000c07f"},
	{`"float"`, `0.1`, "", "cdcccc3d"},
	{`"double"`, `"-Infinity"`, "", "000000000000f0ff"},
	{`"double"`, `-0`, "", "0000000000000080"},
	{`"bytes"`, `"\u0000aÿ"`, "", "060061ff"},
	{`"string"`, `"<é>"`, "", "083cc3a93e"},
	{`{"type":"fixed","name":"F","size":2}`, `"ab"`, "", "6162"},
	{`{"type":"enum","name":"E","symbols":["A","B"]}`, `"B"`, "", "02"},
	{`{"type":"map","values":"int"}`, `{"a":1}`, "", "0202610200"},
	{`{"type":"array","items":["null","R"]}`, `[null,{"f":[]}]`, "", "0400020000"},
	{price, `12.3`, `12.30`, "0404ce"},
	{price, `"-1.28"`, `-1.28`, "0280"},
	{`{"type":"fixed","name":"F","size":4,"logicalType":"decimal","precision":6,"scale":2}`, `-0.01`, "", "ffffffff"},
	{logical("int", "date"), `"1969-12-31"`, "", "01"},
	{logical("int", "time-millis"), `"00:00:00.001"`, "", "02"},
	{logical("int", "time-millis"), `-1`, "", "01"},
	{logical("long", "timestamp-millis"), `1000`, `"1970-01-01T00:00:01Z"`, "d00f"},
	{logical("long", "timestamp-millis"), `"1970-01-01T01:00:01+01:00"`, `"1970-01-01T00:00:01Z"`, "d00f"},
	{logical("long", "timestamp-millis"), `9223372036854775807`, "", "feffffffffffffffff01"},
	{logical("long", "local-timestamp-micros"), `"1969-12-31T23:59:59.999999"`, "", "01"},
	{logical("string", "uuid"), `"x"`, "", "0278"},
	{logical("bytes", "big-decimal"), `"\u0002\u0001\u0002"`, "", "06020102"},
	{
		`{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, `"00010203-0405-0607-0809-0a0b0c0d0e0f"`, "",
		"000102030405060708090a0b0c0d0e0f",
	},
	{`["null","string"]`, `"a"`, "", "020261"},
	{`["null","string"]`, `{"string":"a"}`, `"a"`, "020261"},
	{`["null",` + logical("long", "timestamp-millis") + `]`, `"1970-01-01T00:00:01Z"`, "", "02d00f"},
	{`["null",` + price + `]`, `0.01`, "", "020201"},
	{`["null",{"type":"map","values":"int"}]`, `{"map":1}`, "", "0202066d61700200"},
	{`["int","long"]`, `1`, "", "0002"},
	{`["int","long"]`, `{"long":1}`, "", "0202"},
	{`["float","long"]`, `9007199254740993`, "", "028280808080808020"},
	{`["string","bytes"]`, `{"bytes":"a"}`, "", "020261"},
	{`["string","double"]`, `{"double":"NaN"}`, "", "02000000000000f87f"},
	{twoPets, `{"n":1}`, `{"a.Cat":{"n":1}}`, "0002"},
	{twoPets, `{"a.Dog":{"n":1}}`, "", "0202"},
}

func TestAvroValues(t *testing.T) {
	for _, c := range avroValues {
		t.Run(c.kind+c.in, func(t *testing.T) {
			if c.out == "" {
				c.out = c.in
			}
			roundTrip(t, parse(t, Avro, avroField(c.kind)), "", `{"f": `+c.in+`}`, `{"f":`+c.out+`}`, c.wire)
		})
	}
	defaults := parse(t, Avro, `{"type":"record","name":"R","fields":[
		{"name":"a","type":"int","default":3}, {"name":"b","type":["string","null"]}, {"name":"c","type":"string","default":null}]}`)
	roundTrip(t, defaults, "", `{"c":""}`, `{"a":3,"b":null,"c":""}`, "060200")
	nested := parse(t, Avro,
		avroField(
			`{"type":"record","name":"N","fields":[{"name":"m","default":{"k":1},"type":{"type":"map","values":"int"}}]},"default":{}`,
		))
	roundTrip(t, nested, "", `{}`, `{"f":{"m":{"k":1}}}`, "02026b0200")
	for kind, want := range map[string][2]string{
		price + `,"default":"1"`:          {"0.49", "0231"},
		`["float","int"],"default":1`:     {`{"float":1}`, "000000803f"},
		`["null","int"],"default":"null"`: {"null", "00"},
		`"float","default":"0.1"`:         {"0.1", "cdcccc3d"},
	} {
		roundTrip(t, parse(t, Avro, avroField(kind)), "", `{}`, `{"f":`+want[0]+`}`, want[1])
	}
	_, err := parse(t, Avro, avroField(`"int","default":"x"`)).Encode([]byte(`{}`), "")
	require.EqualError(t, err, "field f: it is missing, and has no default that fits its type")
	roundTrip(t, parse(t, Avro, `"bytes"`), "", `"ab"`, `"ab"`, "6162")
	referring := parse(t, Avro,
		`{"type":"record","name":"b.R","fields":[{"name":"x","type":"a.M"},{"name":"y","type":["null","a.M"]}]}`,
		"a.M", `{"type":"record","name":"M","namespace":"a","fields":[{"name":"p","type":`+price+`}]}`)
	roundTrip(t, referring, "", `{"x":{"p":0},"y":{"p":1}}`, `{"x":{"p":0.00},"y":{"p":1.00}}`, "0200020264")
	roundTrip(t, parse(t, Avro, `"a.E"`, "a.E", `{"type":"enum","name":"a.E","symbols":["A"]}`), "", `"A"`, `"A"`, "00")
}

// A key's bytes choose its partition.
func TestAValueAlwaysGetsTheSameBytes(t *testing.T) {
	const (
		ints     = `{"type":"map","values":"int"}`
		sorted   = `{"":0,"a":1,"ab":2,"b":3}`
		shuffled = `{"b":3,"ab":2,"":0,"a":1}`
		wire     = "08" + "0000" + "026102" + "04616204" + "026206" + "00"
	)
	for _, c := range []struct{ kind, value, wire string }{
		{ints, `$`, wire},
		{`["null",` + ints + `]`, `$`, "02" + wire},
		{`["int","string",` + ints + `]`, `{"map":$}`, "04" + wire},
		{`{"type":"array","items":` + ints + `}`, `[$,{},$]`, "06" + wire + "00" + wire + "00"},
		{`{"type":"map","values":` + ints + `}`, `{"x":$,"y":$}`, "04" + "0278" + wire + "0279" + wire + "00"},
	} {
		s, value := parse(t, Avro, avroField(c.kind)), `{"f":`+c.value+`}`
		for range 20 {
			roundTrip(t, s, "", strings.ReplaceAll(value, "$", shuffled), strings.ReplaceAll(value, "$", sorted), c.wire)
		}
	}
	withDefault := parse(t, Avro, avroField(ints+`,"default":`+shuffled))
	message := parse(t, Protobuf,
		`syntax = "proto3"; import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
		message M { map<string, int32> m = 1; google.protobuf.Struct s = 2; google.protobuf.Any a = 3; }`)
	const fields = `{"m":$,"s":$,"a":{"@type":"type.googleapis.com/M","m":$,"s":$}}`
	want, err := message.Encode([]byte(strings.ReplaceAll(fields, "$", sorted)), "")
	require.NoError(t, err)
	object := parse(t, JSON, `{"type":"object"}`)
	for range 20 {
		roundTrip(t, withDefault, "", `{}`, `{"f":`+sorted+`}`, wire)
		roundTrip(t, object, "", shuffled, shuffled, hex.EncodeToString([]byte(shuffled)))
		got, err := message.Encode([]byte(strings.ReplaceAll(fields, "$", shuffled)), "")
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func roundTrip(t *testing.T, s *Schema, message, in, out, wire string) {
	t.Helper()
	for _, text := range []string{in, out} {
		payload, err := s.Encode([]byte(text), message)
		require.NoError(t, err)
		require.Equal(t, wire, hex.EncodeToString(payload))
		decoded, err := s.Decode(payload)
		require.NoError(t, err)
		require.Equal(t, out, string(decoded))
	}
}

const orderProto = `syntax = "proto3"; package shop;
import "google/protobuf/timestamp.proto"; import "google/protobuf/any.proto"; import "google/type/date.proto";
message Order { uint64 id = 1; optional double unit_price = 2; google.protobuf.Timestamp at = 3; repeated Line lines = 4; }
message Line { map<string, int32> tags = 1; message Part { bytes raw = 1; } optional int32 count = 2; }
message Box { google.protobuf.Any any = 1; Box box = 2; google.type.Date day = 3; }`

func TestProtobufValues(t *testing.T) {
	s := parse(t, Protobuf, orderProto)
	roundTrip(t, s, "", `{"id":18446744073709551615}`, `{"id":"18446744073709551615","lines":[]}`,
		"0008ffffffffffffffffff01")
	roundTrip(t, s, "shop.Order", `{"unitPrice":0,"at":"1970-01-01T00:00:01Z"}`,
		`{"id":"0","unit_price":0,"at":"1970-01-01T00:00:01Z","lines":[]}`, "001100000000000000001a020801")
	roundTrip(t, s, "", `{"unitPrice":"NaN"}`, `{"id":"0","unit_price":"NaN","lines":[]}`, "0011000000000000f87f")
	roundTrip(t, s, "Line.Part", `{"raw":"/w=="}`, `{"raw":"/w=="}`, "0402020a01ff")
	roundTrip(t, s, "Box", `{"day":{"year":1}}`, `{"day":{"year":1,"month":0,"day":0}}`, "02041a020801")
	lenient := parse(
		t,
		Protobuf,
		`syntax = "proto3"; enum A { NONE = 0; ON = 1; } enum B { OFF = 0; ON = 2; } message M { A a = 1 [(mine) = 1]; B b = 2; }`,
	)
	roundTrip(t, lenient, "", `{"a":1,"b":2}`, `{"a":"ON","b":"ON"}`, "0008011002")
	require.Contains(t, lenient.Text(), "(mine)")
	text, err := s.Decode([]byte{4, 2, 0}) // Java's index of Line.Part, which does not count the map
	require.NoError(t, err)
	require.JSONEq(t, `{"raw":""}`, string(text))
	_, err = s.Encode([]byte(`{}`), "Nope")
	require.EqualError(t, err, "the schema has no message Nope: it has Order, Line, Box")
}

const orderJSON = `{"$id":"https://shop.example/order.json","type":"object","additionalProperties":false,"required":["id"],
	"properties":{"id":{"type":"integer"},"lines":{"type":"array","items":{"$ref":"line.json"}},"code":{"pattern":"^(?!x)"}}}`

func orderSchemas(t testing.TB) map[Type]*Schema {
	return map[Type]*Schema{
		Avro: parse(t, Avro,
			`{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"p","type":["null",`+price+`]},
			{"name":"lines","default":[],"type":{"type":"array","items":["null",{"type":"record","name":"Line","fields":[{"name":"count","type":"int"}]}]}}]}`),
		Protobuf: parse(t, Protobuf, orderProto),
		JSON:     parse(t, JSON, orderJSON, "line.json", `{"properties":{"count":{"type":"integer"}}}`),
	}
}

func TestRefusedValuesNameTheirField(t *testing.T) {
	schemas := orderSchemas(t)
	refused := func(kind Type, text, field string) {
		t.Helper()
		_, err := schemas[kind].Encode([]byte(text), "")
		var problem *FieldError
		require.ErrorAs(t, err, &problem, "%s %s", kind, text)
		require.Equal(t, field, problem.Field, "%s %s: %v", kind, text, err)
	}
	for kind := range schemas {
		refused(kind, `{"id":1,"é":"é","nmae":2}`, map[Type]string{Avro: "é", Protobuf: "é", JSON: "nmae"}[kind])
		refused(kind, `{"id":1.5}`, "id")
		refused(kind, `{"id":1,"id":2}`, "id")
		refused(kind, `{"id":1e999999999}`, "id")
		refused(kind, `{"id":1,"lines":[{"count":1},{"count":"many"}]}`, "lines[1].count")
		for _, text := range []string{``, `{"id":1} {}`, `{"id":1`, "{\"id\":\"\xff\"}"} {
			_, err := schemas[kind].Encode([]byte(text), "")
			require.ErrorContains(t, err, "not JSON", "%s %s", kind, text)
		}
	}
	refused(Avro, `{}`, "id")
	refused(JSON, `{}`, "id")
	refused(Avro, `{"id":9223372036854775808}`, "id")
	refused(Avro, `{"id":1,"p":0.001}`, "p")
	refused(Avro, `{"id":1,"p":10000}`, "p")
	refused(Protobuf, `{"at":"noon"}`, "at")
	_, err := schemas[JSON].Encode([]byte(`{"id":1,"code":"a"}`), "")
	require.ErrorContains(t, err, "cannot check the schema's pattern")
}

func TestValuesAreBounded(t *testing.T) {
	doubling := `{"type":"record","name":"E0","fields":[]}`
	for i := 1; i < 40; i++ {
		doubling = fmt.Sprintf(
			`{"type":"record","name":"E%d","fields":[{"name":"a","default":{},"type":%s},{"name":"b","default":{},"type":"E%d"}]}`,
			i,
			doubling,
			i-1,
		)
	}
	boxes, anys := []byte{}, []byte{}
	for range 2 * MaxDepth {
		boxes = protowire.AppendBytes([]byte{0x12}, boxes)
		anys = protowire.AppendBytes([]byte{0x0a},
			protowire.AppendBytes(append(protowire.AppendString([]byte{0x0a}, "x/shop.Box"), 0x12), anys))
	}
	for name, c := range map[string]struct {
		schema  *Schema
		payload []byte
		want    error
	}{
		"nulls":         {parse(t, Avro, `{"type":"array","items":"null"}`), binary.AppendVarint(nil, 1<<60), ErrTooLarge},
		"empty records": {parse(t, Avro, strings.ReplaceAll(doubling, `"default":{},`, "")), nil, ErrTooLarge},
		"a linked list": {parse(t, Avro, avroField(`["null","R"]`)), bytes.Repeat([]byte{2}, 1<<20), errTooDeep},
		"a long string": {parse(t, Avro, `"string"`), binary.AppendVarint(nil, 1<<40), errTruncatedPayload},
		"messages":      {parse(t, Protobuf, orderProto), append([]byte{2, 4}, boxes...), errTooDeep},
		"Any in Any":    {parse(t, Protobuf, orderProto), append([]byte{2, 4}, anys...), errTooDeep},
		"many messages": {
			parse(t, Protobuf, orderProto), append([]byte{0}, bytes.Repeat([]byte{0x22, 0}, MaxValueItems)...), ErrTooLarge,
		},
		"arrays": {parse(t, JSON, `{}`), bytes.Repeat([]byte("["), 1<<20), errTooDeep},
	} {
		_, err := c.schema.Decode(c.payload)
		require.ErrorIs(t, err, c.want, name)
	}
	_, err := parse(t, Avro, doubling).Encode([]byte(`{}`), "")
	require.ErrorIs(t, err, ErrTooLarge, "the defaults double at each level")
	_, err = parse(t, JSON, doublingJSON("allOf")).Encode([]byte(`1`), "")
	require.ErrorContains(t, err, "too many steps")
}

func doublingJSON(keyword string) string {
	text := `{"$ref":"#/definitions/d50","definitions":{"d0":{"type":"integer"}`
	for i := range 50 {
		text += fmt.Sprintf(`,"d%d":{%q:[{"$ref":"#/definitions/d%d"},{"$ref":"#/definitions/d%[3]d"}]}`, i+1, keyword, i)
	}
	return text + "}}"
}

// FuzzDecode checks that Encode takes what Decode prints, and gives the same value.
func FuzzDecode(f *testing.F) {
	schemas := []*Schema{parse(f, Protobuf, orderProto), parse(f, JSON, `{}`)}
	f.Add(uint8(0), []byte{0, 8, 1, 0x22, 2, 0x10, 1})
	f.Add(uint8(1), []byte(`{"a": [1.0, "\u00e9"]}`))
	for _, c := range avroValues {
		payload, _ := hex.DecodeString(c.wire)
		f.Add(uint8(len(schemas)), payload)
		schemas = append(schemas, parse(f, Avro, avroField(c.kind)))
	}
	f.Fuzz(func(t *testing.T, which uint8, payload []byte) {
		s := schemas[int(which)%len(schemas)]
		text, err := s.Decode(payload)
		if err != nil {
			require.NotContains(t, err.Error(), "malformed input")
			return
		}
		message := ""
		if p, ok := s.language.(*protoSchema); ok {
			descriptor, _, _ := p.readMessageIndexes(payload)
			message = string(descriptor.FullName())
			if descriptor.IsMapEntry() {
				return
			}
		}
		again, err := s.Encode(text, message)
		if err != nil && strings.Contains(s.Text(), `"precision"`) {
			return // Decode shows a decimal with too many digits, and Encode refuses it
		}
		require.NoError(t, err, "%s", text)
		second, err := s.Decode(again)
		require.NoError(t, err)
		require.Equal(t, string(text), string(second))
	})
}
