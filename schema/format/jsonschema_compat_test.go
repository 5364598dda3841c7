package format

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// randomSchema leaves out oneOf and defaults, where Confluent's verdicts are not strict.
func randomSchema(r *rand.Rand, depth int) string {
	leaves := []string{
		`{}`, `false`, `{"type":"integer"}`, `{"type":"number","minimum":1}`, `{"type":["string","null"]}`,
		`{"type":"string","maxLength":1}`,
		`{"enum":[1,"a"]}`, `{"const":"a"}`, `{"exclusiveMaximum":2}`, `{"multipleOf":2}`,
	}
	forms := []string{
		`{"type":"object","properties":{"a":%s,"b":%s}}`,
		`{"properties":{"a":%s},"additionalProperties":%s,"required":["a"]}`,
		`{"anyOf":[%s,%s]}`, `{"allOf":[%s,%s]}`, `{"items":[%s],"additionalItems":%s}`, `{"not":%s,"items":%s}`,
		`{"patternProperties":{"^a":%s},"properties":{"a":%s}}`,
		`{"patternProperties":{"^a":%s},"additionalProperties":%s}`,
	}
	if depth == 0 || r.IntN(3) == 0 {
		return leaves[r.IntN(len(leaves))]
	}
	return fmt.Sprintf(forms[r.IntN(len(forms))], randomSchema(r, depth-1), randomSchema(r, depth-1))
}

func TestCompatibleReaderAcceptsTheWritersValues(t *testing.T) {
	var values []string
	for _, leaf := range []string{`null`, `0`, `1`, `1.5`, `2`, `"a"`, `"ab"`, `{}`, `[]`} {
		for _, form := range []string{`%s`, `{"a":%s}`, `{"ab":%s}`, `{"a":1,"b":%s}`, `[%s]`, `[1,%s]`} {
			values = append(values, fmt.Sprintf(form, leaf))
		}
	}
	r := rand.New(rand.NewPCG(1, 2))
	valid := map[*Schema]map[string]bool{}
	for range 80 {
		s := parse(t, JSON, randomSchema(r, 2))
		valid[s] = map[string]bool{}
		for _, v := range values {
			_, err := s.Encode([]byte(v), "")
			valid[s][v] = err == nil
		}
	}
	compatible := 0
	for reader := range valid {
		for writer := range valid {
			problems := Incompatibilities(reader, writer)
			if len(problems) > 0 {
				require.NotSame(t, reader, writer, "%s: %v", reader.Text(), problems)
				continue
			}
			compatible++
			for _, v := range values {
				if valid[writer][v] && !valid[reader][v] {
					t.Fatalf("reader %s refuses %s of writer %s", reader.Text(), v, writer.Text())
				}
			}
		}
	}
	require.Greater(t, compatible, 400)
}
