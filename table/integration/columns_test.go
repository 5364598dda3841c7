package integration

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

func (s *site) register(subject, language, text string) {
	s.t.Helper()
	s.cli("", "schema", "register", subject, writeFile(s.t, text), "--type", language)
}

func TestPlainJSON(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "orders")
	records := []*kgo.Record{
		{
			Key: []byte("k"), Timestamp: time.UnixMilli(1700000000123),
			Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("1")}, {Key: "h"}}, Value: []byte(
				`{"id": 1, "ID": "x", "_offset": 1.5, "a.b": true, "ship to": {"city": "Zürich"}, "tags": ["a", null], "sums": {"x": 1, "x": 2}, "any": [1, {}]}`,
			),
		},
		{Value: []byte(`{"id": "one"}`), Timestamp: time.UnixMilli(1)},
		{Value: []byte("\xff")},
		{Value: []byte(`{"id": 2, "new": 1}`)},
		{Key: []byte("k")},
	}
	for _, r := range records {
		r.Topic = "orders"
	}
	s.produce(records...)
	schema := writeFile(t, "\ufeff"+strings.ReplaceAll(`{"type": "object", "properties": {
		"id": {"type": "integer"}, "ID": {"type": "string"}, "_offset": {"type": "number"}, "a.b": {"type": "boolean"},
		"ship to": {"type": "object", "properties": {"city": {"type": ["string", "null"]}}}, "tags": {"type": "array", "items": {"type": "string"}},
		"sums": {"type": "object", "additionalProperties": {"type": "integer"}}, "any": {}}}`, "\n", "\r\n"))
	require.Contains(t, s.copyAll("orders", "--schema", schema), "added 5 rows, 2 of them bad")
	rows := s.read(s.location("orders"))
	requireRow(
		t,
		`{"_kafka_partition": 0, "_offset": 0, "_timestamp": "2023-11-14 22:13:20.123000+00:00", "_key": "k", "_schema_id": null, "_tombstone": false,
		"_headers": [{"key": "h", "value": "1"}, {"key": "h", "value": null}], "_error": null, "_raw": null, "_value": null,
		"id": 1, "ID_": "x", "_offset_": 1.5, "a_b": true, "ship to": {"city": "Zürich"}, "tags": ["a", null], "sums": [["x", 2]], "any": "[1, {}]"}`,
		rows[0],
	)
	requireRow(
		t,
		`{"id": null, "_raw": "{\"id\": \"one\"}", "_error": "field \"id\": the schema has the type integer, but the value is \"one\""}`,
		rows[1],
	)
	requireRow(t, `{"_raw": "ÿ"}`, rows[2])
	requireRow(t, `{"id": 2, "_error": null, "_raw": "{\"id\": 2, \"new\": 1}"}`, rows[3])
	requireRow(t, `{"_tombstone": true, "_error": null, "id": null}`, rows[4])

	got := s.status("orders")
	require.Equal(t, []int{5, 2, 3}, []int{got.Rows, got.Bad, got.Files})
	var answer []row
	s.engines(&answer, "query", got.Query)
	require.Len(t, answer, 5)
}

func TestThePartitionColumnIsRenamed(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "orders")
	for _, args := range [][]string{
		{"--partition-column", "_partition", "--schema", writeFile(t, `{"properties": {"id": {"type": "integer"}}}`)}, nil,
	} {
		s.produce(&kgo.Record{Topic: "orders", Value: []byte(`{"id": 1}`)})
		s.copyAll("orders", args...)
		require.Equal(t, []struct{ Column string }{{"_partition"}}, s.status("orders").SparkRefuses)
	}
	require.Contains(t, s.fails(2, "run", "orders", "--partition-column", "_file"), "reserved")
	require.Contains(t, s.fails(1, "run", "orders", "--exit-at-end", "--partition-column", "ID"), "another column")
	s.copyAll("orders", "--partition-column", "_kafka_partition")
	require.Empty(t, s.status("orders").SparkRefuses)
	rows := s.read(s.location("orders"))
	require.Len(t, rows, 2)
	for _, r := range rows {
		requireRow(t, `{"_kafka_partition": 0, "id": 1}`, r)
		require.NotContains(t, r, "_partition")
	}
}

func TestATableWithoutLabelsLearnsThemFromItsRows(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{"schema.registry.listeners": "http://" + kit.FreeAddr(t)})
	s.cli("", "topic", "create", "orders")
	const paid = `{"type": "record", "name": "Paid", "fields": [{"name": "cents", "type": "int"}]}`
	add := func(branches string) {
		s.register("orders-value", "avro",
			`{"type": "record", "name": "R", "fields": [{"name": "event", "type": ["null", `+branches+`]}]}`)
		s.cli(`{"event": {"Paid": {"cents": 5}}}`, "produce", "orders", "--schema", "orders-value")
		s.copyAll("orders")
	}
	add(paid)
	path := strings.TrimPrefix(s.status("orders").Metadata, "file://")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Contains(t, string(text), "strandline.columns")
	require.NoError(t,
		os.WriteFile(path, []byte(strings.ReplaceAll(string(text), "strandline.columns", "unused")), 0o600))
	add(strings.Replace(paid, "Paid", "Back", 1) + "," + paid)
	requireRow(t, `{"event": {"cents": 5}, "event_Back": null}`, s.read(s.location("orders"))[1])
}

func TestTheTableRemembersItsSchema(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "orders")
	schema := func(typ, title string) string {
		return writeFile(t, `{"title": "`+title+`", "type": "object", "properties": {"id": {"type": "`+typ+`"}}}`)
	}
	// Only a schema with the type integer makes this record bad.
	add := func(args ...string) string {
		s.produce(&kgo.Record{Topic: "orders", Value: []byte(`{"id": "a"}`)})
		return s.copyAll("orders", args...)
	}
	require.Contains(t, add("--schema", schema("string", "")), "0 of them bad")
	require.Contains(t, add("--schema", schema("integer", "")), "1 of them bad")
	require.Contains(t, add(), "1 of them bad")
	require.Contains(t, add("--schema", schema("string", strings.Repeat("x", 64<<10))), "0 of them bad")
	require.Contains(t, s.fails(1, "run", "orders", "--exit-at-end"), "give --schema again")
}

// Each language adds and widens fields (AutoMQ 3006), and a merge then rewrites the old files.
// Protobuf has a recursive and an empty message (apache/iceberg 14697).
func TestColumnsFollowTheRegistry(t *testing.T) {
	t.Parallel()
	address := kit.FreeAddr(t)
	s := newSite(t, map[string]string{"schema.registry.listeners": "http://" + address})
	var down atomic.Bool
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			http.Error(w, "down", http.StatusBadGateway)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	defer registry.Close()
	versions := []struct{ language, schema, value, want string }{
		{
			"avro", `{"type": "record", "name": "A", "fields": [{"name": "n", "type": "int"}, {"name": "f", "type": "float"},
				{"name": "in", "type": {"type": "array", "items": {"type": "record", "name": "I", "fields": [{"name": "x", "type": "int"}]}}},
				{"name": "d", "type": {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}}]}`,
			`{"n": 1, "f": 0.5, "in": [{"x": 1}], "d": "12.34"}`,
			`{"n": 1, "f": 0.5, "in": [{"x": 1, "y": null}], "d": "12.34", "at": null}`,
		},
		{
			"avro",
			`{"type": "record", "name": "A", "fields": [{"name": "n", "type": "long"}, {"name": "f", "type": "double"},
				{"name": "in", "type": {"type": "array", "items": {"type": "record", "name": "I", "fields": [{"name": "x", "type": "long"}, {"name": "y", "type": "string"}]}}},
				{"name": "d", "type": {"type": "bytes", "logicalType": "decimal", "precision": 20, "scale": 2}},
				{"name": "at", "type": ["null", {"type": "long", "logicalType": "timestamp-millis"}]}]}`,
			`{"n": 5000000000, "f": 0.1, "in": [{"x": 2, "y": "b"}], "d": "123456.78", "at": "2024-01-02T03:04:05Z"}`,
			`{"n": 5000000000, "f": 0.1, "in": [{"x": 2, "y": "b"}], "d": "123456.78", "at": "2024-01-02 03:04:05+00:00"}`,
		},
		{
			"protobuf",
			`syntax = "proto3"; message P { int32 n = 1; uint64 big = 2; P next = 3; E none = 4; map<int32, string> m = 5; } message E {}`,
			`{"n": 3, "big": "18446744073709551615", "next": {"n": 4}, "none": {}, "m": {"7": "a"}}`,
			`{"_message_type": "P", "n": 3, "big": "18446744073709551615", "next": "{\"n\":4,\"big\":0,\"next\":null,\"none\":null,\"m\":{}}", "none": "{}", "m": [[7, "a"]]}`,
		},
		{
			"json", `{"type": "object", "properties": {"n": {"type": "integer"}, "s": {"type": "string"}}}`,
			`{"n": 4, "s": "j"}`, `{"n": 4, "s": "j", "_error": null}`,
		},
		{
			"json", `{"type": "object", "properties": {"n": {"type": "string"}}}`, `{"n": "x"}`,
			`{"n": null, "n_string": "x", "_error": null}`,
		},
	}
	s.cli("", "topic", "create", "orders")
	w := s.start("orders", "--interval", "100ms", "--schema-registry", registry.URL)
	for i, v := range versions {
		subject := "version-" + string(rune('a'+i))
		s.register(subject, v.language, v.schema)
		down.Store(i == 1)
		s.cli(strings.ReplaceAll(v.value, "\n", ""), "produce", "orders", "--schema", subject)
		if i == 1 {
			w.await(t, "waiting to get a schema")
			require.Equal(t, 1, s.status("orders").Rows)
			down.Store(false)
		}
		s.awaitRows("orders", i+1)
	}
	require.Zero(t, w.end(syscall.SIGTERM))
	check := func() []row {
		// The two differ in other columns: pyiceberg reads a null list of structs as empty.
		var seen struct{ Pyiceberg, Duckdb []row }
		s.engines(&seen, "read", s.location("orders"))
		for i, v := range versions {
			requireRow(t, v.want, seen.Pyiceberg[i])
			requireRow(t, v.want, seen.Duckdb[i])
		}
		return seen.Duckdb
	}
	check()
	for _, value := range []string{"\x00\x00\x00\x10\x00", "\x00\x00\x00\x00\x01\x02", "text", ""} {
		s.produce(&kgo.Record{Topic: "orders", Value: []byte(value)})
		s.copyAll("orders") // with the cluster's own registry
	}
	got := s.status("orders")
	require.Less(t, got.Files, 9)
	require.Equal(t, 4, got.Bad)
	requireRow(t, `{"_schema_id": 4096, "_error": "the registry has no schema 4096"}`, check()[5])
}

func TestWithoutARegistryAFramedValueIsKeptWithAWarning(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "events")
	framed := numbered("events", 0, 0, 1)
	framed[0].Value = []byte("\x00\x00\x00\x00\x07{}")
	s.produce(framed...)
	require.Contains(t, s.fails(0, "run", "events", "--exit-at-end"), "--schema-registry")
	s.requireExactly(s.location("events"), framed)
}
