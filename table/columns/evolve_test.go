package columns

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/schema/format"
)

func seeds(short, long uint64) uint64 {
	if os.Getenv("STRANDLINE_LONG") != "" {
		return long
	}
	return short
}

// model is a type that changes from version to version, and that each format can spell.
type model struct {
	kind     string
	id       int // names a record, and the field that has this type
	children []*model
	other    *model // the record that shares a union with this type
	loose    bool   // a JSON Schema gives it no type
}

// sample is a value of a model. Its scalars occur nowhere else.
type sample struct {
	of       *model
	scalar   any
	children []sample
}

type evolution struct {
	*rand.Rand
	language format.Type
	models   []*model
	count    int
}

func (e *evolution) model(kind string, depth int) *model {
	m := &model{kind: kind, id: len(e.models) + 1}
	e.models = append(e.models, m)
	switch kind {
	case "record":
		for range 1 + e.IntN(3) {
			m.children = append(m.children, e.random(depth+1, true))
		}
	case "array", "map":
		m.children = []*model{e.random(depth+1, e.language != format.Protobuf)}
	}
	return m
}

func (e *evolution) random(depth int, repeated bool) *model {
	kinds := []string{"int", "long", "float", "double", "string", "record", "record", "array", "map"}
	if depth > 3 {
		kinds = kinds[:5]
	} else if !repeated {
		kinds = kinds[:7]
	}
	return e.model(kinds[e.IntN(len(kinds))], depth)
}

// change keeps all earlier samples valid.
func (e *evolution) change() {
	m := e.models[e.IntN(len(e.models))]
	switch wider := map[string][]string{
		"int":    {"long", "double"},
		"long":   {"double"},
		"float":  {"double"},
		"string": {"bytes"},
	}[m.kind]; {
	case e.IntN(4) == 0 && m.other == nil && e.language != format.Protobuf:
		m.other = e.model("record", 2)
	case e.IntN(4) == 0 && e.language == format.JSON:
		m.loose = !m.loose
	case m.kind == "record":
		m.children = slices.Insert(m.children, e.IntN(len(m.children)), e.random(2, true))
	case wider != nil:
		m.kind = wider[e.IntN(len(wider))]
	}
}

func joined[T any](all []T, between string, text func(T) string) string {
	var parts []string
	for _, one := range all {
		parts = append(parts, text(one))
	}
	return strings.Join(parts, between)
}

// avro returns the branches of a union, the latest first.
func (m *model) avro() string {
	text := `"` + m.kind + `"`
	switch m.kind {
	case "record":
		text = fmt.Sprintf(`{"type": "record", "name": "R%d", "fields": [%s]}`,
			m.id, joined(m.children, ",", func(k *model) string {
				return fmt.Sprintf(`{"name": "f%d", "default": null, "type": ["null", %s]}`, k.id, k.avro())
			}))
	case "array":
		text = arrayOf(`[` + m.children[0].avro() + `]`)
	case "map":
		text = `{"type": "map", "values": [` + m.children[0].avro() + `]}`
	}
	if m.other != nil {
		return m.other.avro() + "," + text
	}
	return text
}

func (m *model) jsonSchema() string {
	text := `{"type": "` + strings.NewReplacer("int", "integer", "long", "integer", "float", "number", "double", "number",
		"bytes", "string").Replace(m.kind) + `"}`
	switch {
	case m.loose:
		return `{}`
	case m.kind == "record":
		text = `{"properties": {` + joined(m.children, ",", func(k *model) string {
			return fmt.Sprintf(`"f%d": %s`, k.id, k.jsonSchema())
		}) + `}}`
	case m.kind == "array":
		text = arrayOf(m.children[0].jsonSchema())
	case m.kind == "map":
		text = `{"type": "object", "additionalProperties": ` + m.children[0].jsonSchema() + `}`
	}
	if m.other != nil {
		return `{"anyOf": [` + m.other.jsonSchema() + "," + text + `]}`
	}
	return text
}

func (m *model) protoType(label string) string {
	switch m.kind {
	case "record":
		return fmt.Sprint("R", m.id)
	case "array":
		return "repeated " + m.children[0].protoType("")
	case "map":
		return "map<string, " + m.children[0].protoType("") + ">"
	}
	return label + strings.NewReplacer("int", "int32", "long", "uint64").Replace(m.kind)
}

func (m *model) protoMessage() string {
	return fmt.Sprintf("message R%d { %s }", m.id, joined(m.children, " ", func(k *model) string {
		return fmt.Sprintf("%s f%d = %[2]d;", k.protoType("optional "), k.id)
	}))
}

func (e *evolution) sample(m *model) sample {
	if m.other != nil && e.IntN(2) == 0 {
		return e.sample(m.other)
	}
	e.count++
	s, n, odd := sample{of: m}, float64(e.count), float64(e.IntN(2))
	switch m.kind {
	case "record":
		for _, k := range m.children {
			s.children = append(s.children, sample{of: k, children: []sample{e.sample(k)}})
		}
	case "array", "map":
		for range e.IntN(3) {
			s.children = append(s.children, e.sample(m.children[0]))
		}
	case "string", "bytes":
		s.scalar = fmt.Sprint("s", n)
	default:
		s.scalar = n + odd*map[string]float64{"long": 5e9, "float": 0.5, "double": 0.1}[m.kind]
	}
	return s
}

// value returns a sample as the current version's encoder takes it, and notes the fields around each scalar.
func (e *evolution) value(s sample, path string, paths map[any]string) any {
	v, tag, members, items := s.scalar, s.of.kind, map[string]any{}, []any{}
	switch s.of.kind {
	case "record":
		for _, k := range s.children {
			name := fmt.Sprint("f", k.of.id)
			members[name] = e.value(k.children[0], path+"/"+name, paths)
		}
		v, tag = members, fmt.Sprint("R", s.of.id)
	case "array", "map":
		for i, k := range s.children {
			items = append(items, e.value(k, path, paths))
			members[fmt.Sprint("k", i)] = items[i]
		}
		v = map[string]any{"array": items, "map": members}[s.of.kind]
	default:
		paths[v] = path
		if s.of.kind == "bytes" && e.language == format.Protobuf {
			v = []byte(v.(string))
		}
	}
	if e.language == format.Avro {
		return map[string]any{tag: v}
	}
	return v
}

func (e *evolution) written(value string) written {
	switch e.language {
	case format.Avro:
		return avroRoot(`[`+e.models[0].avro()+`]`, value)
	case format.JSON:
		return jsonRoot(e.models[0].jsonSchema(), value)
	}
	return protobuf(joined(e.models, "\n", (*model).protoMessage), value)
}

// findings has, for each scalar of a row, the fields around it, and its exact places.
type findings struct {
	paths  map[any]string
	places map[string]any
}

func (f findings) search(v any, path, place string) {
	switch v := v.(type) {
	case map[string]any:
		if key, isEntry := v["key"].(string); isEntry {
			v = map[string]any{key: v["value"]}
		}
		for name, child := range v {
			var id int
			if _, err := fmt.Sscanf(strings.Split(name, "_")[0], "f%d", &id); err == nil {
				f.search(child, fmt.Sprint(path, "/f", id), place+"/"+name)
			} else {
				f.search(child, path, place+"/"+name)
			}
		}
	case []any:
		for i, child := range v {
			f.search(child, path, fmt.Sprint(place, "/", i))
		}
	case string:
		var inner any
		if json.Unmarshal([]byte(v), &inner) == nil { // JSON text, or a decimal
			f.search(inner, path, place+"/text")
		} else if bytes, err := base64.StdEncoding.DecodeString(v); err == nil && v[0] != 's' {
			f.search(string(bytes), path, place+"/bytes")
		} else {
			f.paths[v], f.places[place] = path, v
		}
	case float64:
		f.paths[v], f.places[place] = path, v
	}
}

// Each version writes new values, and all earlier ones again.
func TestEveryValueIsFoundAgainAsSchemasEvolve(t *testing.T) {
	for _, language := range []format.Type{format.Avro, format.Protobuf, format.JSON} {
		t.Run(string(language), func(t *testing.T) {
			for seed := range seeds(15, 150) {
				e := &evolution{Rand: rand.New(rand.NewPCG(seed, 0)), language: language}
				root, table := e.model("record", 0), newStored()
				var samples []sample
				var places []map[string]any
				for version := range 6 {
					samples = append(samples, e.sample(root), e.sample(root))
					for i, s := range samples {
						want := map[any]string{}
						value, err := json.Marshal(e.value(s, "", want))
						require.NoError(t, err)
						w := e.written(string(value))
						text := filled(t, table.row(t, w))
						about := fmt.Sprintf("seed %d, version %d\n%s\n%s\n%s", seed, version, w.source.Text, value, text)
						var row any
						require.NoError(t, json.Unmarshal([]byte(text), &row))
						found := findings{map[any]string{}, map[string]any{}}
						found.search(row, "", "")
						require.Equal(t, want, found.paths, about)
						if i == len(places) {
							places = append(places, found.places)
						}
						// JSON text of unknown fields moves to their columns, once a schema names them.
						if language != format.JSON || !strings.Contains(fmt.Sprint(places[i]), "/text/") {
							require.Equal(t, places[i], found.places, about)
						}
					}
					for range 3 {
						e.change()
					}
				}
			}
		})
	}
}
