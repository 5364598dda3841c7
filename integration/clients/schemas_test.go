package clients

import (
	"encoding/hex"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"strandline/integration/kit"
)

// framedOrders holds one order for each type of schema. testdata/schemas.py has the same orders.
var framedOrders = []struct {
	topic, reference, money, schema, order string
	index                                  []int
}{
	{
		topic:     "avro",
		reference: "common.Money",
		money:     `{"type":"record","name":"common.Money","fields":[{"name":"amount","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}]}`,
		schema: `{"type":"record","name":"shop.Order","fields":[{"name":"id","type":"long"},{"name":"total","type":"common.Money"},
			{"name":"placed_at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"note","type":["null","string"]}]}`,
		order: `{"id":9007199254740993,"total":{"amount":-12.30},"placed_at":"2026-01-31T09:30:00Z","note":"tea"}`,
	},
	{
		topic: "json", reference: "money.json",
		money:  `{"type":"object","properties":{"cents":{"type":"integer"}}}`,
		schema: `{"title":"Order","type":"object","properties":{"id":{"type":"integer"},"total":{"$ref":"money.json"}}}`,
		order:  `{"id":9007199254740993,"total":{"cents":-1230}}`,
	},
	{
		topic:     "protobuf",
		reference: "money.proto",
		index:     []int{1},
		money:     `syntax = "proto3"; package common; message Money { sint64 cents = 1; }`,
		schema: `syntax = "proto3"; package shop; import "money.proto"; import "google/protobuf/timestamp.proto"; message First {}
			message Order { int64 id = 1; common.Money total = 2; google.protobuf.Timestamp placed_at = 3; map<string, string> tags = 4; }`,
		order: `{"id":"9007199254740993","total":{"cents":"-1230"},"placed_at":"2026-01-31T09:30:00Z","tags":{"a":"b"}}`,
	},
}

func TestSerializersAndCommandsReadEachOthersRecords(t *testing.T) {
	interpreter := kit.PythonClients(t)
	server := kit.Start(t, map[string]string{"schema.registry.listeners": "http://127.0.0.1:0"})
	does := func(stdin string, args ...string) string {
		t.Helper()
		stdout, stderr, code := server.CLI(stdin, args...)
		require.Zero(t, code, "%v: %s", args, stderr)
		return stdout
	}
	for _, c := range framedOrders {
		does(c.money, "schema", "register", c.reference, "-")
		does(c.schema, "schema", "register", c.topic+"-value", "-", "--reference", c.reference+"="+c.reference)
		args := []string{"produce", c.topic, "--schema", c.topic + "-value"}
		if c.index != nil {
			args = append(args, "--message", "Order")
		}
		does(c.order, args...)
	}
	out, err := exec.CommandContext(t.Context(), interpreter, "testdata/schemas.py", server.Addr, server.Ready.Schemas).
		CombinedOutput()
	require.NoError(t, err, "%s", out)

	registry, err := sr.NewClient(sr.URLs(server.Ready.Schemas))
	require.NoError(t, err)
	producer, err := kgo.NewClient(kgo.SeedBrokers(server.Addr))
	require.NoError(t, err)
	defer producer.Close()
	for _, c := range framedOrders {
		versions, err := registry.Schemas(t.Context(), c.topic+"-value")
		require.NoError(t, err)
		require.Len(t, versions, 1, "Python's form of the %s schema is the same schema", c.topic)
		values := strings.Fields(does("", "consume", c.topic, "--exit-at-end", "-f", `%v{hex}\n`))
		require.Len(t, values, 2)
		require.Equal(t, values[1], values[0], "Python and produce write the same bytes for %s", c.topic)

		var header sr.ConfluentHeader
		value, _ := hex.DecodeString(values[0])
		id, payload, err := header.DecodeID(value)
		require.NoError(t, err)
		require.Equal(t, versions[0].ID, id)
		if c.index != nil {
			var index []int
			index, payload, err = header.DecodeIndex(payload, 1)
			require.NoError(t, err)
			require.Equal(t, c.index, index)
		}
		framed, err := header.AppendEncode(nil, id, c.index)
		require.NoError(t, err)
		require.NoError(t,
			producer.ProduceSync(t.Context(), &kgo.Record{Topic: c.topic, Value: append(framed, payload...)}).FirstErr())
		require.Equal(t, strings.Repeat(c.order+"\n", 3), does("", "consume", c.topic, "--exit-at-end", "--decode"))
	}
}
