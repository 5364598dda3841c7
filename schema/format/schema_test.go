package format

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
)

// requireStable checks that each form of a schema parses to the same schema.
func requireStable(t *testing.T, from Source, s *Schema) {
	t.Helper()
	again := func(text string) *Schema {
		from.Text = text
		parsed, err := Parse(from)
		require.NoError(t, err, text)
		return parsed
	}
	require.Equal(t, s.Text(), again(s.Text()).Text())
	if p, ok := s.language.(*protoSchema); !ok || p.verbatim == "" {
		require.Equal(t, s.Text(), again(s.Serialized()).Text())
	}
	require.Empty(t, Incompatibilities(s, again(s.Serialized())))
	require.Equal(t, normalized(t, s), normalized(t, again(normalized(t, s))))
	require.Empty(t, Incompatibilities(s, again(normalized(t, s))))
}

func normalized(t *testing.T, s *Schema) string {
	t.Helper()
	text, err := s.Normalized(nil)
	require.NoError(t, err)
	return text
}

// TestGolden runs testdata. "text TYPE" and "normalized TYPE" print a schema. "compare TYPE"
// takes a writer and a reader. "import NAME" holds a reference for the next command.
// "accepts TYPE" and "refuses TYPE" take a schema in each line.
func TestGolden(t *testing.T) {
	datadriven.Walk(t, "testdata/golden", func(t *testing.T, path string) {
		var imports []string
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "import" {
				imports = append(imports, d.CmdArgs[0].Key, d.Input)
				return ""
			}
			defer func() { imports = nil }()
			kind := Type(d.CmdArgs[0].Key)
			if d.Cmd == "accepts" || d.Cmd == "refuses" {
				out := ""
				for text := range strings.Lines(d.Input) {
					from := source(kind, text, imports...)
					if s, err := Parse(from); (err == nil) != (d.Cmd == "accepts") {
						out += fmt.Sprintln(text, err)
					} else if err == nil {
						requireStable(t, from, s)
					}
				}
				return out
			}
			if d.Cmd == "compare" {
				writer, reader, _ := strings.Cut(d.Input, "\n=>\n")
				out := ""
				for _, p := range Incompatibilities(parse(t, kind, reader, imports...), parse(t, kind, writer, imports...)) {
					out += p.String() + "\n"
				}
				return out
			}
			from := source(kind, d.Input, imports...)
			s, err := Parse(from)
			if err != nil {
				return "error: " + err.Error()
			}
			requireStable(t, from, s)
			return map[string]string{"text": s.Text(), "normalized": normalized(t, s)}[d.Cmd]
		})
	})
}

func TestBuiltInFilesCompile(t *testing.T) {
	for name := range builtInProtoFiles {
		require.Contains(t, parse(t, Protobuf, fmt.Sprintf("import %q;", name)).Text(), name)
	}
}

func TestReferencesOpenNoFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x")
	require.NoError(t, os.WriteFile(path, []byte("{}"), 0o600))
	for _, s := range []Source{source(JSON, `{"$ref":"file://`+path+`"}`), source(Protobuf, `import "`+path+`";`)} {
		_, err := Parse(s)
		require.ErrorContains(t, err, "not among the schema's references")
	}
}

func TestSchemasAreBounded(t *testing.T) {
	nest := func(open, middle, end string) string {
		return strings.Repeat(open, 20_000) + middle + strings.Repeat(end, 20_000)
	}
	wide := source(JSON, `{}`)
	for i := range MaxImports + 1 {
		wide.Imports = append(wide.Imports, Import{fmt.Sprint(i), source(JSON, `{}`)})
	}
	for _, c := range []struct {
		source Source
		want   string
	}{
		{source(Avro, `"`+strings.Repeat("a", MaxSchemaBytes)+`"`), "too large"},
		{source(Avro, nest(`{"type":"array","items":`, `"int"`, `}`)), "levels deep"},
		{source(JSON, nest(`{"not":`, `{}`, `}`)), "levels deep"},
		{source(JSON, `{"allOf":[`+nest("", "{}", ",{}")+`]}`), "too large"},
		{source(JSON, `{"maximum":1e999999}`), "too many digits"},
		{source(JSON, `{"$ref":"a/x"}`, "a/x", `{"$ref":"a/x"}`), "loop"},
		{source(Protobuf, nest("message M {", "", "}")), "levels deep"},
		{source(Protobuf, "option (a)={a:"+strings.Repeat("<a:", 250_000)), "levels deep"},
		{source(Protobuf, "option (a)"+nest("", "", ".a")+" = 1;"), "levels deep"},
		{source(Protobuf, `import "a";`, "a", `import "a";`), "imports itself"},
		{wide, "too large"},
	} {
		_, err := Parse(c.source)
		require.ErrorContains(t, err, c.want, "%.60s", c.source.Text)
	}
}

func TestDiamondsTakeLinearTime(t *testing.T) {
	var below []Import
	text := ""
	for i := range MaxImports / 2 {
		a, b := fmt.Sprint("a", i), fmt.Sprint("b", i)
		below = []Import{
			{a, Source{Protobuf, text + "message " + a + " {}", below}},
			{b, Source{Protobuf, text + "message " + b + " {}", below}},
		}
		text = fmt.Sprintf("import %q; import %q;", a, b)
	}
	_, err := Parse(Source{Protobuf, text, below})
	require.NoError(t, err)
	for _, keyword := range []string{"allOf", "anyOf"} {
		integers := parse(t, JSON, doublingJSON(keyword))
		strs := parse(t, JSON, strings.Replace(doublingJSON(keyword), "integer", "string", 1))
		require.Empty(t, Incompatibilities(integers, integers))
		require.NotEmpty(t, Incompatibilities(integers, strs))
	}
}

func TestLongUnionsCompare(t *testing.T) {
	branches := `{"const":-1}`
	for i := range 2000 {
		branches += fmt.Sprintf(`,{"const":%d}`, i)
	}
	require.Empty(t, Incompatibilities(parse(t, JSON, `{"oneOf":[{"const":"new"},`+branches+`]}`),
		parse(t, JSON, `{"oneOf":[`+branches+`]}`)))
}

// FuzzParse checks that what parses has stable forms.
func FuzzParse(f *testing.F) {
	for _, s := range orderSchemas(f) {
		f.Add(s.Serialized())
		f.Add(s.Text())
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, kind := range []Type{Avro, Protobuf, JSON} {
			if s, err := Parse(source(kind, text)); err == nil {
				requireStable(t, source(kind, text), s)
			}
		}
	})
}

// Confluent's registry gives the same verdicts.
func TestAvroMistakes(t *testing.T) {
	parse := func(field string) error {
		_, err := Parse(Source{Type: Avro, Text: `{"type":"record","name":"r","fields":[` + field + `]}`})
		return err
	}
	require.ErrorContains(t, parse(`{"name":"f","type":"array","items":"string"}`), "items")
	require.Error(t, parse(`{"name":"f","type":"record","fields":[]}`))
	require.NoError(t, parse(`{"name":"f","type":["null","int"],"default":"null"}`))
	require.NoError(t, parse(`{"name":"f","type":"int","default":null}`))
	require.NoError(t, parse(`{"name":"f","type":{"type":"fixed","name":"x","namespace":"my-db.shop","size":1}}`))
	require.ErrorContains(t, parse(`{"name":"a-b","type":"int"}`), `"a-b"`)
	require.ErrorContains(t, parse(`{"name":"f","type":{"type":"enum","name":"e","symbols":["A-B"]}}`), `"A-B"`)
}
