package process

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"strandline/integration/kit"
)

func withRegistry(t *testing.T) (shell, *sr.Client) {
	s := shell{
		kit.Start(t, map[string]string{
			"schema.registry.listeners":        "http://127.0.0.1:0",
			"group.initial.rebalance.delay.ms": "0",
		}), t,
	}
	registry, err := sr.NewClient(sr.URLs(s.Ready.Schemas))
	require.NoError(t, err)
	return s, registry
}

func avroRecord(name, fields string) string {
	return `{"type":"record","name":"` + name + `","fields":[` + fields + `]}`
}

const (
	idField   = `{"name":"id","type":"long"}`
	noteField = `{"name":"note","type":["null","string"],"default":null}`
)

func TestSchemaCommands(t *testing.T) {
	s, _ := withRegistry(t)
	file := filepath.Join(t.TempDir(), "order.avsc")
	require.NoError(t, os.WriteFile(file, []byte("\ufeff"+avroRecord("Order", idField)+"\r\n"), 0o600))
	require.Equal(t, "registered version 1 of a/b-value, with id 1\n",
		s.does("", "schema", "register", "a/b-value", file))
	require.Equal(t, "compatible with a/b-value\n",
		s.does(avroRecord("Order", idField+","+noteField), "schema", "check", "a/b-value", "-"))
	s.does(avroRecord("Order", idField+","+noteField), "schema", "register", "a/b-value", "-")

	breaking := avroRecord("Order", `{"name":"price","type":"int"}`)
	stdout, _, code := s.CLI(breaking, "schema", "check", "a/b-value", "-")
	require.Equal(t, 1, code)
	require.Contains(t, stdout, "field price")
	s.fails(1, breaking, []string{"schema", "register", "a/b-value", "-"}, "field price")
	s.fails(2, `{"type":"string"}`, []string{"schema", "register", "x", "-"}, "--type")
	s.fails(1, "", []string{"schema", "get", "a/b-value:3"}, "no version 3")
	require.JSONEq(t, avroRecord("Order", idField), s.does("", "schema", "get", "a/b-value:1"))
	require.Equal(t, s.does("", "schema", "get", "a/b-value"), s.does("", "schema", "get", "--id", "2"))
	require.JSONEq(t, `{"subject":"a/b-value","version":2,"id":2,"schemaType":"AVRO"}`,
		s.does("", "schema", "list", "-o", "json"))

	s.fails(1, "", []string{"schema", "delete", "a/b-value", "--permanent"}, "without --permanent first")
	require.Equal(t, "deleted 1 version of a/b-value: 2\n", s.does("", "schema", "delete", "a/b-value:latest"))
	require.Contains(t, s.does("", "schema", "list", "a/b-value", "--deleted"), "2 (deleted)")
	s.does("", "schema", "delete", "a/b-value")
	require.Regexp(t, "^permanently deleted .* may no longer decode",
		s.does("", "schema", "delete", "a/b-value", "--permanent"))
	s.fails(1, `syntax = "proto3"; import "money.proto";`,
		[]string{"schema", "register", "x", "-"}, `"money.proto"`, "--reference")
	require.Empty(t, s.does("", "schema", "list", "--deleted", "-o", "json"))
}

func TestRecordsByTheirSchema(t *testing.T) {
	s, _ := withRegistry(t)
	s.does(avroRecord("Order", idField+","+noteField), "schema", "register", "t-value", "-")
	s.does(`{"type":"object"}`, "schema", "register", "t-key", "-")
	produce := func(topic string) []string {
		return []string{"produce", topic, "--schema", "t-value", "--key-schema", "t-key:1", "--key-separator", ":"}
	}
	s.does("{\"k\": 1}:{\"id\": 1}\r\n\r\n{\"k\":2}:null\nnull:{\"id\":3,\"note\":\"a:b\"}\n", produce("t")...)
	printed := s.does("", "consume", "t", "--exit-at-end", "--decode", "--key-separator", ":")
	require.Equal(t, "{\"k\":1}:{\"id\":1,\"note\":null}\n{\"k\":2}:null\nnull:{\"id\":3,\"note\":\"a:b\"}\n", printed)
	s.does(printed, produce("copy")...)
	raw := func(topic string) string {
		return s.does("", "consume", topic, "--exit-at-end", "--null-marker", "-", "-f", `%k{hex} %v{hex}\n`)
	}
	require.Equal(t, raw("t"), raw("copy"))
	require.Contains(t, raw("t"), " 2d\n", "null is a tombstone")
	s.fails(1, "{\"id\":1}\n{\"id\":\"x\"}\n{\"id\":3}\n", []string{"produce", "u", "--schema", "t-value"}, "line 2",
		"field id", "the others were not sent", "produced 1 record")
	s.does(`syntax = "proto3"; package shop; message A {} message B { int32 n = 1; }`, "schema", "register", "p", "-")
	s.fails(1, `{"n":1}`, []string{"produce", "p", "--schema", "p"}, "message shop.A", "--message")
	s.does(`{"n":1}`, "produce", "p", "--schema", "p", "--message", "B")
	decoded := s.does("", "consume", "p", "--exit-at-end", "--decode", "-o", "json")
	require.Contains(t, kit.JSONFields(decoded, "valueMessage"), "shop.B")
	s.fails(1, "{}", []string{"produce", "u", "--schema", "nope"}, `no subject "nope"`)

	s.does("\x00\x00\x00\x00\x63\xff\nplain\n", "produce", "t", "--raw")
	stdout, stderr, code := s.CLI("", "consume", "t", "--exit-at-end", "--decode", "-o", "json")
	require.Zero(t, code)
	require.Contains(t, stderr, "the value at partition 0 offset 3 is shown as bytes: the registry has no schema 99")
	require.Subset(t, keysOf(t, lines(stdout)[0]), keysOf(t,
		`{"key":{"k":1},"value":{"id":1,"note":null},"headers":[],"keySchemaId":2,"valueSchemaId":1}`))
	require.Subset(t, keysOf(t, lines(stdout)[3]), keysOf(
		t,
		`{"value":"AAAAAGP/","headers":[],"valueBase64":true,"valueSchemaId":99,"valueError":"the registry has no schema 99"}`,
	))

	// A registry that fails costs a group no record.
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()
	stdout, _, code = s.CLI("", "consume", "t", "--exit-at-end", "--decode", "--schema-registry", broken.URL)
	require.Equal(t, 1, code)
	require.Equal(t, s.does("", "consume", "t", "--exit-at-end", "--null-marker", "null"), stdout)
	for _, member := range [][]string{{"--group", "g"}, {"--share", "s", "--exec", "cat"}} {
		consume := append([]string{"consume", "t", "--count", "1", "--decode"}, member...)
		s.fails(1, "", append(consume, "--schema-registry", broken.URL), "offset 0, which stays in the group")
		require.Equal(t, "{\"id\":1,\"note\":null}\n", s.does("", consume...))
	}
}

func TestSchemaImport(t *testing.T) {
	old, source := withRegistry(t)
	s, target := withRegistry(t)
	old.does(`{"type":"enum","name":"Kind","symbols":["A"]}`, "schema", "register", "z-kind", "-")
	old.does(avroRecord("Order", idField+`,{"name":"kind","type":"Kind"}`), "schema", "register", "orders-value", "-",
		"--reference", "Kind=z-kind")
	old.does(avroRecord("Order", idField), "schema", "register", "orders-value", "-")
	old.does(`{"id":1,"kind":"A"}`, "produce", "orders", "--schema", "orders-value:1")
	old.does("", "schema", "delete", "orders-value:1")
	old.does("", "schema", "delete", "z-kind")
	require.NoError(t,
		source.SetCompatibility(t.Context(), sr.SetCompatibility{Level: sr.CompatFull}, "orders-value")[0].Err)

	require.Equal(t, "imported 3 versions; already there: 0\n", s.does("", "schema", "import", old.Ready.Schemas))
	require.Equal(t, "imported 0 versions; already there: 3\n", s.does("", "schema", "import", old.Ready.Schemas))
	for _, subject := range []string{"orders-value", "z-kind"} {
		require.Equal(t, old.does("", "schema", "list", subject, "--deleted"),
			s.does("", "schema", "list", subject, "--deleted"))
	}
	require.Equal(t, sr.CompatFull, target.Compatibility(t.Context(), "orders-value")[0].Level)
	require.Equal(t, "{\"id\":1,\"kind\":\"A\"}\n",
		old.does("", "consume", "orders", "--exit-at-end", "--decode", "--schema-registry", s.Ready.Schemas))

	// Both registries now give version 1 of one subject to different schemas.
	s.does(avroRecord("New", ""), "schema", "register", "both", "-")
	fresh, err := target.SchemaByVersion(t.Context(), "both", 1)
	require.NoError(t, err)
	require.Equal(t, 1004, fresh.ID, "two imports skip ids once")
	old.does(avroRecord("Old", ""), "schema", "register", "both", "-")
	old.does(avroRecord("User", `{"name":"o","type":"Old"}`), "schema", "register", "user", "-",
		"--reference", "Old=both")
	stdout, stderr, code := s.CLI("", "schema", "import", old.Ready.Schemas)
	require.Equal(t, 1, code, stdout)
	require.Equal(t, 2,
		strings.Count(stderr, "with id 4, is not imported")+strings.Count(stderr, "it refers to a version"), stderr)
	require.Equal(t, sr.ModeReadWrite, target.Mode(t.Context())[0].Mode)
	require.Contains(t, s.does("", "schema", "get", "both"), "New")
}
