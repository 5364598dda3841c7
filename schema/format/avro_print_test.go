package format

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// usualAvro has a type of each kind that the printer knows, and values for it.
var usualAvro = map[string][]string{
	`"boolean"`: {`true`, `false`},
	`"int"`:     {`-2147483648`, `7`},
	`"long"`:    {`9223372036854775807`, `-1`},
	`"float"`:   {`0.1`, `"NaN"`},
	`"double"`:  {`1e-07`, `"-Infinity"`},
	`"string"`:  {`""`, `"a\"\\\n<é\u2028"`},
	`"bytes"`:   {`"\u0000\u00ff"`},

	`{"type":"fixed","name":"F","size":2}`:                             {`"a\u0080"`},
	`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`:       {`"123e4567-e89b-12d3-a456-426614174000"`},
	`{"type":"enum","name":"E","symbols":["A","B"]}`:                   {`"A"`, `"B"`},
	`{"type":"int","logicalType":"date"}`:                              {`"2026-03-01"`, `2147483647`},
	`{"type":"long","logicalType":"timestamp-millis"}`:                 {`"2026-03-01T10:00:00.5Z"`},
	`{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}`: {`-12.30`},

	`["null","string"]`:                                        {`null`, `"a"`},
	`["null","int","string"]`:                                  {`null`},
	`["null","Top"]`:                                           {`null`, `{"before":1,"v":null,"after":"b"}`},
	`{"type":"array","items":["null","int"]}`:                  {`[]`, `[1,null,3]`},
	`{"type":"array","items":"null"}`:                          {`[]`},
	`{"type":"map","values":"int"}`:                            {`{}`, `{"a":1,"b":2,"c":3}`},
	`{"type":"map","values":{"type":"map","values":"string"}}`: {`{"":{},"a":{"x":"1","y":"2"}}`},
}

// Damage turns the payloads into others, among them maps out of order and all that the library refuses.
func TestTheAvroPrinterAgreesWithTheLibrary(t *testing.T) {
	for typ, values := range usualAvro {
		s, err := Parse(Source{Type: Avro, Text: `{"type":"record","name":"Top","fields":[{"name":"before","type":"int"},` +
			`{"name":"v","type":` + typ + `},{"name":"after","type":"string"}]}`})
		require.NoError(t, err, typ)
		a, rng := s.language.(*avroSchema), rand.New(rand.NewPCG(1, 2))
		printsAlike := func(payload []byte) bool {
			m := &avroSizeChecker{forJSON: true}
			if a.checkPayload(m, payload) != nil {
				return false
			}
			got, printed := printAvro(nil, a.root, payload)
			if printed {
				want, err := a.decodeWithLibrary(m, payload)
				require.NoError(t, err, "%s: % x", typ, payload)
				require.Equal(t, string(want), string(got), "%s: % x", typ, payload)
			}
			return printed
		}
		for _, value := range values {
			payload, err := s.Encode([]byte(`{"before":1,"v":`+value+`,"after":"z"}`), "")
			require.NoError(t, err, "%s: %s", typ, value)
			require.True(t, printsAlike(payload), "%s: %s", typ, value)
			for range 1000 {
				printsAlike(damagedPayload(rng, payload))
			}
		}
	}
}

func damagedPayload(rng *rand.Rand, payload []byte) []byte {
	telling := []byte{0, 1, 2, 3, 4, 'a', 'c', 0x7f, 0x80, 0xff, byte(rng.Uint32())}
	payload = slices.Clone(payload)
	for range 1 + rng.IntN(2) {
		at, b := rng.IntN(len(payload)), telling[rng.IntN(len(telling))]
		if rng.IntN(3) == 0 {
			payload = slices.Insert(payload, at, b)
		} else {
			payload[at] = b
		}
	}
	return payload
}
