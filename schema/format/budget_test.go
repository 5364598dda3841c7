package format

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// expansion is a schema in which each ~ is a long name, and «text» repeats with ¤ as its number.
type expansion struct {
	kind    Type
	text    string
	payload func(items int) []byte
}

func avroItems(item ...byte) func(int) []byte {
	return func(n int) []byte {
		return slices.Concat(binary.AppendVarint(nil, int64(n)), bytes.Repeat(item, n), []byte{0})
	}
}

func protoItems(item ...byte) func(int) []byte {
	return func(n int) []byte { return append([]byte{0}, bytes.Repeat(item, n)...) }
}

func avroArray(items string) string { return `{"type":"array","items":` + items + `}` }

const proto3 = `syntax = "proto3"; `

var expansions = map[string]expansion{
	"namespace of types": {
		Avro,
		`{"type":"record","name":"~.R","fields":[«{"name":"f¤","type":{"type":"fixed","name":"F¤","size":0}},»{"name":"z","type":"null"}]}`,
		nil,
	},
	"namespace of uses": {
		Avro, `{"type":"record","name":"~.R","fields":[«{"name":"f¤","type":["null","R"]},»{"name":"z","type":"null"}]}`,
		nil,
	},
	"namespace of aliases": {Avro, `{"type":"fixed","name":"~.F","size":1,"aliases":[«"a¤",»"z"]}`, nil},
	"name above fields": {
		Avro, avroArray(`{"type":"record","name":"~","fields":[«{"name":"f¤","type":"null"},»{"name":"~","type":"null"}]}`),
		avroItems(),
	},
	"defaults": {
		Avro, avroField(avroArray(`{"type":"record","name":"D","fields":[{"name":"s","type":"string","default":"~"}]}`) +
			`,"default":[«{},»{}]`), nil,
	},
	"symbols": {Avro, avroArray(`{"type":"enum","name":"E","symbols":["~"]}`), avroItems(0)},
	"branches": {
		Avro, avroArray(`[{"type":"enum","name":"E","symbols":["~","B"]},«{"type":"fixed","name":"F¤","size":1},»"int"]`),
		avroItems(4, 0),
	},
	"scale": {
		Avro, avroArray(`{"type":"bytes","logicalType":"decimal","precision":1000,"scale":1000}`), avroItems(0),
	},

	"message name": {Protobuf, proto3 + `message ~ {«int32 f¤ = ¤;»}`, nil},
	"enum name":    {Protobuf, `enum ~ {«V¤ = ¤;»}`, nil},
	"package": {
		Protobuf, proto3 + `import "google/type/date.proto"; message M {«google.type.Date f¤ = ¤;»} package a` +
			strings.Repeat(".abcd", 90) + ";", nil,
	},
	"extended name": {Protobuf, `message ~ {extensions 1 to max;} extend ~ {«optional int32 f¤ = ¤;»}`, nil},
	"option path": {
		Protobuf,
		`import "google/protobuf/descriptor.proto"; message O {repeated int32 ~ = 1;} extend google.protobuf.FileOptions {optional O o = 5000;} option (o) = {~: [«1,»1]};`,
		nil,
	},
	"reserved names": {Protobuf, `message M {reserved «"a¤",»"~";}`, nil},
	"JSON names":     {Protobuf, `message M {«optional int32 a_b¤ = ¤; optional int32 aB¤ = 1¤;»}`, nil},
	"packed enums": {
		Protobuf, proto3 + `message M {repeated E e = 1;} enum E {~ = 0;}`,
		func(n int) []byte { return protowire.AppendBytes([]byte{0, 10}, make([]byte, n)) },
	},
	"single enums":  {Protobuf, proto3 + `message M {repeated E e = 1;} enum E {~ = 0;}`, protoItems(8, 0)},
	"default enums": {Protobuf, proto3 + `message M {repeated M m = 1; E e = 2;} enum E {~ = 0;}`, protoItems(10, 0)},
	"map values": {
		Protobuf, proto3 + `message M {repeated M m = 1; map<int32, V> v = 2;} message V {int32 ~ = 1;}`,
		protoItems(10, 2, 18, 0),
	},
	"absent fields": {Protobuf, `message M {repeated M m = 1; «optional int32 f¤ = ¤;»}`, protoItems(10, 0)},
	"extension name": {
		Protobuf, `message M {repeated M m = 1; extensions 2;} message ~ {extend M {optional int32 x = 2;}}`,
		protoItems(10, 2, 16, 0),
	},
	"merged Any": {
		Protobuf,
		proto3 +
			`import "google/protobuf/any.proto"; message M {repeated E e = 1; google.protobuf.Any a = 2;} enum E {~ = 0;}`,
		func(
			n int,
		) []byte {
			return protowire.AppendBytes([]byte("\x00\x12\x04\x0a\x02/M\x12"),
				protowire.AppendBytes([]byte{18}, bytes.Repeat([]byte{8, 0}, n)))
		},
	},

	"property path":  {JSON, `{"properties":{"~":{"properties":{«"f¤":{},»"z":{}}}}}`, nil},
	"id above ids":   {JSON, `{"$id":"/~/","allOf":[«{"$id":"a¤"},»{}]}`, nil},
	"id above refs":  {JSON, `{"$id":"/~","properties":{«"f¤":{"$ref":"#"},»"z":{}}}`, nil},
	"repeated ids":   {JSON, `{"$id":"/~/","allOf":[«{"$id":"a"},»{}]}`, nil},
	"wrong items":    {JSON, `{"properties":{"~":{"allOf":[«1,»1]}}}`, nil},
	"large constant": {JSON, `{"anyOf":[«{"const":"1¤"},»{"const":"1~"}]}`, nil},
	"patterns": {
		JSON, `{"properties":{"1~":{}},"patternProperties":{«"(abcdefghijklmnop¤){999}":{},»"z":{}}}`, nil,
	},
	"exponents": {JSON, `{"enum":[«¤e2000,»0]}`, nil},
}

var repeated = regexp.MustCompile(`(?s)«(.*?)»`)

func (e expansion) source(nameBytes, repeats int) Source {
	return source(e.kind, strings.ReplaceAll(repeated.ReplaceAllStringFunc(e.text, func(part string) string {
		var out strings.Builder
		for i := range repeats {
			out.WriteString(strings.ReplaceAll(strings.Trim(part, "«»"), "¤", strconv.Itoa(20_000+i)))
		}
		return out.String()
	}), "~", strings.Repeat("N", nameBytes)))
}

// requireBounded runs a job that returns the size of its output. Allocations include garbage, so they are above the
// peak.
func requireBounded(t *testing.T, what string, input, maxOutput int, job func() (int, error)) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	output, err := job()
	runtime.ReadMemStats(&after)
	allocated := int(after.TotalAlloc - before.TotalAlloc)
	require.NotContains(t, fmt.Sprint(err), "malformed input", what)
	require.LessOrEqual(t, output+len(fmt.Sprint(err)), maxOutput, "the output of %s %d bytes", what, input)
	assert.LessOrEqual(t, allocated, 6*SchemaBudgetBytes+400*input, "the allocations of %s %d bytes", what, input)
}

func (e expansion) measure(t *testing.T, nameBytes, repeats, items int) {
	t.Logf("names of %d bytes, %d repeats, %d items", nameBytes, repeats, items)
	from := e.source(nameBytes, repeats)
	var s *Schema
	requireBounded(t, "parsing", len(from.Text), 4*len(from.Text)+MaxSchemaBytes, func() (_ int, err error) {
		if s, err = ParseWithBudget(nil, from, false); err != nil {
			return 0, err
		}
		return len(s.Text()), nil
	})
	if s == nil {
		return
	}
	other := parse(t, e.kind, strings.NewReplacer(`"1`, `"3`, "int32 f", "bytes f", `"z"`, `"y"`).Replace(from.Text))
	requireBounded(t, "comparing", 2*len(from.Text), maxProblems<<10, func() (int, error) {
		return len(fmt.Sprint(Incompatibilities(s, other))), nil
	})
	requireBounded(t, "encoding", len(from.Text), MaxValueBytes, func() (int, error) {
		payload, err := s.Encode([]byte(`{}`), "")
		return len(payload), err
	})
	if e.payload != nil {
		payload := e.payload(items)
		requireBounded(t, "decoding", len(payload), MaxValueBytes, func() (int, error) {
			text, err := s.Decode(payload)
			return len(text), err
		})
	}
}

func TestSmallInputsStaySmall(t *testing.T) {
	seed, _ := strconv.ParseUint(os.Getenv("STRANDLINE_SEED"), 10, 64)
	for i, name := range slices.Sorted(maps.Keys(expansions)) {
		t.Run(name, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, uint64(i)))
			about := func(n int) int { return n + random.IntN(n) }
			e := expansions[name]
			_, err := Parse(e.source(1, 2))
			if name != "wrong items" {
				require.NoError(t, err)
			}
			e.measure(t, about(100_000), about(1000), about(10_000))
			// these also come just below the limits
			for scale := 0; scale < 6 && os.Getenv("STRANDLINE_LONG") == "1"; scale++ {
				e.measure(t, about(8<<(2*scale)), about(32_000>>scale), about(500_000>>(2*scale)))
			}
		})
	}
}

func TestDescriptorsHaveTheSameBudget(t *testing.T) {
	file := parse(t, Protobuf,
		expansions["message name"].source(1, 2000).Text).language.(*protoSchema).file.FileDescriptorProto()
	file.MessageType[0].Name = new(strings.Repeat("N", 500_000))
	raw, err := proto.Marshal(file)
	require.NoError(t, err)
	requireBounded(t, "parsing", len(raw), 1000, func() (int, error) {
		_, err := Parse(source(Protobuf, base64.StdEncoding.EncodeToString(raw)))
		require.ErrorIs(t, err, errSchemaTooLarge)
		return 0, err
	})
}

func TestLargeOrdinarySchemasFitTheBudget(t *testing.T) {
	for repeats, e := range map[int]expansion{
		15_000: {
			Avro,
			`{"type":"record","name":"~.R","fields":[«{"name":"field¤","type":["null","string"],"default":null},»{"name":"z","type":"int"}]}`,
			nil,
		},
		2000:   {Avro, `[«{"type":"record","name":"~.Event¤","fields":[{"name":"id","type":"int"}]},»"null"]`, nil},
		34_000: {Protobuf, proto3 + `package ~; message M {«string field¤ = ¤;` + "\n»}", nil},
		7000: {
			Protobuf, proto3 +
				`package a.b.~; «message M¤ {optional M¤ next = 1 [deprecated = true]; map<string, string> tags = 2;}»`, nil,
		},
		9990: {
			JSON,
			`{"properties":{"~":{"properties":{«"field¤":{"$id":"#/properties/f¤","type":["string","null"],"title":"A field"},»"z":{}}}}}`,
			nil,
		},
		999: {
			JSON,
			`{"properties":{«"f¤":{"$ref":"#/$defs/d¤"},»"z":{}},"$defs":{«"d¤":{"properties":{"a":{},"b":{},"c":{},"~":{}}},»"z":{}}}`,
			nil,
		},
	} {
		if os.Getenv("STRANDLINE_LONG") != "1" {
			repeats /= 20
		}
		s, err := ParseWithBudget(nil, e.source(40, repeats), false)
		if assert.NoError(t, err, e.text) {
			assert.Empty(t, Incompatibilities(s, s), e.text)
		}
	}
}
