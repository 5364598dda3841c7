package columns

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/util"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/schema/format"
)

// numbered fills a pattern with each number below n, and with the next one.
func numbered(n int, pattern, between string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.NewReplacer("<i>", fmt.Sprint(i), "<next>", fmt.Sprint(i+1)).Replace(pattern)
	}
	return strings.Join(parts, between)
}

func avroItems(typ string, n int, item string) written {
	return avroField(arrayOf(typ), "!"+string(binary.AppendVarint(nil, int64(n)))+strings.Repeat(item, n)+"\x00")
}

// Each input has a size of about n, and would expand to about n*n.
var expansions = map[string]func(n int, long string) written{
	"enum names": func(n int, long string) written {
		return protobuf(`message M { repeated E x = 1; } enum E { `+long+` = 0; }`, "!\x00"+strings.Repeat("\x08\x00", n))
	},
	"field names in JSON text": func(n int, long string) written {
		return protobuf(`message M { repeated M x = 1; optional int32 `+long+` = 2; }`,
			"!\x00"+strings.Repeat("\x0a\x00", n))
	},
	"names of reused types": func(_ int, long string) written {
		return protobuf(numbered(10, `message M<i> { M<next> a = 1; M<next> b = 2; }`, " ")+`message M10 { int32 `+long+
			` = 1; }`, "!\x00\x0a\x00")
	},
	"paths": func(n int, long string) written {
		return jsonRoot(`{"properties": {"`+long+`": {"properties": {`+numbered(n/40+1, `"f<i>": {}`, ",")+`}}}}`,
			`{"`+long+`": {}}`)
	},
	"null records": func(n int, _ string) written {
		return avroItems(`["null", {"type": "record", "name": "W", "fields": [`+
			numbered(n/40+1, `{"name": "f<i>", "type": "long"}`, ",")+`]}]`, n, "\x00")
	},
	"empty objects": func(n int, _ string) written {
		return jsonField(arrayOf(`{"properties": {`+numbered(n/40+1, `"f<i>": {}`, ",")+`}}`),
			`[`+strings.Repeat(`{},`, n)+`{}]`)
	},
	"inherited properties": func(n int, _ string) written {
		return jsonRoot(`{"properties": {`+numbered(n/40+1, `"f<i>": {"type": "object", "allOf": [{"$ref": "#"}]}`, ",")+
			`}}`, `{"f0": {}}`)
	},
	"scales": func(n int, _ string) written {
		scale := min(n, 16_384) // beyond that, the library reads plain bytes
		return avroItems(fmt.Sprintf(`{"type": "bytes", "logicalType": "decimal", "precision": %d, "scale": %[1]d}`, scale),
			n, "\x02\x01")
	},
	"scales in values": func(n int, _ string) written {
		inner := binary.AppendVarint([]byte("\x02\x01"), int64(-n))
		return avroItems(`{"type": "bytes", "logicalType": "big-decimal"}`,
			n, string(append([]byte{byte(2 * len(inner))}, inner...)))
	},
}

func TestASmallInputMakesASmallRow(t *testing.T) {
	for name, generate := range expansions {
		t.Run(name, func(t *testing.T) {
			for seed := range seeds(3, 30) {
				// A harmless size, one far past the budget, and one between them.
				random := rand.New(rand.NewPCG(seed, 0))
				n := []int{1 + random.IntN(100), 40_000 + random.IntN(20_000), 100 << random.IntN(8)}[seed%3]
				w := generate(n, strings.Repeat("a", n))
				schema, err := format.Parse(w.source)
				if err != nil && seed%3 > 0 {
					continue // the parser has a budget too
				}
				require.NoError(t, err)
				payload, table := []byte(w.value[1:]), newStored()
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				reading := ShapeCache{}.Read(1, schema, payload)
				if reading.Shape != nil {
					table.extend(reading.Shape)
				}
				rows, err := NewRows(table.open())
				require.NoError(t, err)
				bad := rows.Add(&kgo.Record{Value: payload}, reading) != nil
				estimate, output := rows.Bytes, int(util.TotalRecordSize(rows.TakeBatch()))
				runtime.ReadMemStats(&after)

				input, allocated := len(w.source.Text)+len(payload), int(after.TotalAlloc-before.TotalAlloc)
				t.Logf("seed %d: input %d, output %d, allocated %d, bad %t", seed, input, output, allocated, bad)
				if seed%3 < 2 {
					require.Equal(t, seed%3 == 1, bad)
				}
				if bad {
					require.Less(t, output, 4096+10*input)
				}
				require.Less(t, output, min(1<<20+4*estimate, 2*format.MaxValueBytes), "the estimate bounds a batch")
				require.Less(t, allocated, min(32<<20+20_000*input, 6*format.MaxValueBytes))
				require.Less(t, len(table.labels), 2*schemaBudgetBytes)
				require.JSONEq(t, `{"next": 1}`,
					filled(t, table.row(t, jsonRoot(`{"properties": {"next": {"type": "integer"}}}`, `{"next": 1}`))))
			}
		})
	}
}
