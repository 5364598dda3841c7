package integration

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// Confluent's Python library writes the envelopes. The gate has both languages in TestEnvelopesWithARegisteredSchema of
// table/columns, and through the writer in TestOnlyANewDebeziumTableGetsDecimalColumns and
// TestRegisteredSchemasOfADebeziumTable.
func TestDebeziumInAvroAndProtobuf(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	registry := "http://" + kit.FreeAddr(t)
	s := newSite(t, map[string]string{"schema.registry.listeners": registry})
	s.cli("", "topic", "create", "avro")
	s.cli("", "topic", "create", "protobuf")
	_, stderr, code := kit.Run(kit.PythonClients(t), "testdata/envelopes.py", s.broker.Addr, registry)
	require.Zero(t, code, stderr)
	for _, topic := range []string{"avro", "protobuf"} {
		require.Contains(t, s.copyAll(topic, "--debezium"), "added or replaced 2 rows, 0 of them bad")
		rows := s.read(s.location(topic))
		require.Len(t, rows, 2)
		requireRow(t, `{"_key": "1", "id": 1, "name": "ann", "city": null, "_raw": null}`, rows[0])
		requireRow(t, `{"_key": "3", "id": 3, "name": "cid", "city": "Oslo"}`, rows[1])
		require.Empty(t, marksInStore(t, s.location(topic)))
	}
	requireRow(t, `{"credit": "-12.50", "born": "1990-05-17"}`, s.read(s.location("avro"))[0])
}

func TestDebeziumInPlainJSON(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "users", "--config", "cleanup.policy=delete")
	s.put("users", `1={"op": "c", "after": {"name": "ann"}}`, `2={"op": "c", "after": {"name": "bob"}}`,
		`2={"op": "u", "before": {"name": "mark1x"}, "after": {"name": "cut off`)
	require.Contains(t, s.fails(1, "run", "users", "--debezium"), "give --schema")
	require.Regexp(t, "created with --debezium.*leave out --latest", s.fails(1, "run", "users", "--latest"))
	envelope := writeFile(t, `{"type": "object", "properties": {"after": {"type": "object"}, "op": {"type": "string"}}}`)
	require.Contains(t, s.fails(1, "run", "users", "--schema", envelope), "give the schema of its field after")
	require.Contains(t, s.fails(1, "run", "users"), "give --schema", "the table has not kept the refused schema")
	schema := writeFile(t, `{"type": "object", "properties": {"name": {"type": "string"}}}`)
	require.Contains(t, s.copyAll("users", "--debezium", "--latest", "--schema", schema),
		"added or replaced 2 rows, 1 of them bad")
	require.Empty(t, marksInStore(t, s.location("users")))

	s.put("users", `3={"op": "c", "after": {"name": "cid"}}`)
	s.produce(&kgo.Record{Topic: "users", Value: []byte(`{"op": "t"}`)})
	s.put("users", `4={"op": "c", "after": {"name": "dan"}}`)
	require.Regexp(t, "truncated.*offset 4 .*--accept-gap", s.fails(1, "run", "users"))
	require.Equal(t, 3, s.status("users").Rows)
	s.copyAll("users", "--accept-gap")
	rows := s.read(s.location("users"))
	require.Len(t, rows, 1)
	requireRow(t, `{"name": "dan"}`, rows[0])
	require.Equal(t, "truncate", s.status("users").Gaps[0]["cause"])
}

func TestFlattenedEventsInPlainJSON(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "users")
	s.put("users", `1={"name": "ann"}`, `2={"name": "bob"}`, `2=null`)
	require.Contains(t, s.fails(1, "run", "users", "--debezium"), "give --schema")
	require.Contains(t, s.status("users").Stopped, "give --schema")
	schema := writeFile(t, `{"type": "object", "properties": {"name": {"type": "string"}}}`)
	require.Contains(t, s.copyAll("users", "--schema", schema), "1 row, 0 of them bad")
	s.put("users", `3={"name": "cid", "city": null}`)
	require.Regexp(t, `gained the column \W+city`, s.fails(0, "run", "users", "--exit-at-end"))

	require.Contains(t, s.fails(0, "run", "users", "--latest", "--table", "new", "--exit-at-end"), "is the text null")
	require.Regexp(t, "created with --latest.*leave out --debezium",
		s.fails(1, "run", "users", "--debezium", "--table", "new"))
	s.put("users", "1")
	require.Contains(t, s.copyAll("users", "--table", "new"),
		"read 1 record; apart from any deletions, added or replaced 0 rows")
}

func TestDebeziumStopsAtAnUnknownSchema(t *testing.T) {
	t.Parallel()
	right := "http://" + kit.FreeAddr(t)
	newSite(t, map[string]string{"schema.registry.listeners": right}).register("users-value", "json",
		`{"type": "object", "properties": {"op": {"type": "string"},
			"after": {"type": "object", "properties": {"name": {"type": "string"}}}}}`)
	for name, settings := range map[string]map[string]string{
		"no registry":    nil,
		"wrong registry": {"schema.registry.listeners": "http://" + kit.FreeAddr(t)},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, settings)
			s.cli("", "topic", "create", "users")
			const known, lost = "\x00\x00\x00\x00\x01", "\x00\x00\x00\x00\x09"
			s.put("users", `1={"op": "c", "after": {"name": "ann"}}`, `2={"op": "c", "after": {"name": "bob"}}`,
				"1="+known+`{"op": "u", "after": {"name": "anne"}}`, "2="+known+`{"op": "d"}`)
			schema := writeFile(t, `{"type": "object", "properties": {"name": {"type": "string"}}}`)
			run := []string{"run", "users", "--debezium", "--schema", schema, "--exit-at-end"}
			require.Regexp(t, "offset 2 .*schema id 1,.*--schema-registry.*--accept-gap", s.fails(1, run...))
			got := s.status("users")
			require.Equal(t, []int{2, 0}, []int{got.Rows, got.Bad})
			if settings == nil && !kit.AllCases() {
				return // the case with the wrong registry carries out the same remedies
			}
			other := s.copyAll("users", "--table", "other", "--group-suffix", "other", "--debezium", "--schema", schema,
				"--accept-gap")
			require.Contains(t, other, "2 of them bad")

			run = append(run, "--schema-registry", right)
			require.Empty(t, s.fails(0, run...))
			rows := s.read(s.location("users"))
			require.Len(t, rows, 1)
			requireRow(t, `{"name": "anne", "_error": null}`, rows[0])

			s.put("users", "1="+lost+"mark1x", "1="+lost+"mark2x", "3="+known+`{"op": "c", "after": {"name": "cid"}}`)
			require.Contains(t, s.fails(1, run...), "schema id 9,")
			require.Contains(t, s.fails(0, append(run, "--accept-gap")...), "up to offset 5")
			rows = s.read(s.location("users"))
			require.Len(t, rows, 2)
			requireRow(t, `{"name": null, "_raw": null, "_error": "the registry has no schema 9"}`, rows[0])
			requireRow(t, `{"name": "cid"}`, rows[1])
			require.Len(t, s.status("users").Gaps, 1)
			require.Empty(t, s.fails(0, run...))
		})
	}
}

func TestAChangedPlaceholderIsNeverAValue(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "users")
	schema := writeFile(t, `{"type": "object", "properties": {"name": {"type": "string"}, "notes": {"type": "string"}}}`)
	large := `{"op": "c", "after": {"notes": "` + strings.Repeat("x", 3000) + `"}}`
	s.put("users", "1="+large, "2="+large, "3="+large, `4={"op": "c", "after": {"notes": "short"}}`,
		`1={"op": "u", "before": {"notes": "x"}, "after": {"notes": "short"}}`,
		`2={"op": "u", "after": {"name": "bob", "notes": "__debezium_unavailable_value"}}`)
	require.Contains(t, s.copyAll("users", "--debezium", "--schema", schema), "4 rows, 1 of them bad")

	s.put("users", `3={"op": "u", "after": {"name": "cid", "notes": "n/a"}}`)
	require.Regexp(t, `offset 6 .*"notes".*--placeholder`, s.fails(1, "run", "users", "--exit-at-end", "--accept-gap"))
	require.Contains(t, s.status("users").Stopped, "--placeholder")
	require.Contains(t, s.fails(2, "run", "users", "--placeholder", ""), "empty")
	require.Contains(t, s.fails(1, "run", "users", "--latest", "--table", "other", "--placeholder", "n/a"), "--debezium")
	s.copyAll("users", "--placeholder", "n/a")
	s.put("users", `1={"op": "u", "after": {"name": "ann", "notes": "n/a"}}`, `2={"op": "u", "after": {"notes": "new"}}`)
	s.copyAll("users")
	rows := s.read(s.location("users"))
	require.Len(t, rows, 4)
	for i, name := range []string{"cid", "ann"} {
		requireRow(t, `{"name": "`+name+`", "notes": null}`, rows[1+i])
		require.Contains(t, rows[1+i]["_error"], "REPLICA IDENTITY FULL")
	}
	requireRow(t, `{"notes": "new", "_error": null}`, rows[3])
	require.Empty(t, s.status("users").Stopped)
}

func TestOnlyANewDebeziumTableGetsDecimalColumns(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{"schema.registry.listeners": "http://" + kit.FreeAddr(t)})
	const row = `{"type": "object", "properties": {"price": {"type": "number", "title": "org.apache.kafka.connect.data.Decimal",
		"connect.parameters": {"scale": "2", "connect.decimal.precision": "9"}}}}`
	s.register("json-value", "json", row)
	s.register("protobuf-value", "protobuf", `syntax = "proto3"; import "confluent/meta.proto";
		import "confluent/type/decimal.proto"; message Value { confluent.type.Decimal price = 1
		[(confluent.field_meta) = { params: [{key: "precision", value: "9"}, {key: "scale", value: "2"}] }]; }`)
	const inJSON = "\x00\x00\x00\x00\x01" + `{"price": 12.34}`
	for topic, value := range map[string]string{
		"json":     inJSON,
		"protobuf": "\x00\x00\x00\x00\x02\x00" + "\x0a\x06" + "\x0a\x02\x04\xd2" + "\x18\x02",
		"plain":    `{"price": "BNI="}`,
	} {
		s.cli("", "topic", "create", topic)
		s.put(topic, "1="+value)
		flags := []string{"--debezium"}
		if topic == "plain" {
			flags = append(flags, "--schema", writeFile(t, row))
		}
		s.copyAll(topic, flags...)
		requireRow(t, `{"price": "12.34", "_error": null}`, s.read(s.location(topic))[0])
	}

	s.cli("", "topic", "create", "old")
	s.copyAll("old", "--debezium")
	metadata := strings.TrimPrefix(s.status("old").Metadata, "file://")
	text, err := os.ReadFile(metadata)
	require.NoError(t, err)
	asOfRelease015 := strings.Replace(string(text), "strandline.connect-decimals", "other", 1)
	require.NoError(t, os.WriteFile(metadata, []byte(asOfRelease015), 0o600))
	s.put("old", "1="+inJSON)
	s.copyAll("old")
	requireRow(t, `{"price": 12.34}`, s.read(s.location("old"))[0])
}
