package migration

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/integration/kit/mirrorcheck"
)

const (
	yearKeySchema   = `"string"`
	yearValueSchema = `{"type":"record","name":"Order","fields":[` +
		`{"name":"status","type":"string"},{"name":"item","type":"string"}]}`
	// A new registry gives these ids, in the order of the registrations.
	yearKeySchemaID, yearValueSchemaID = 1, 2
)

// avroStrings returns strings as Avro in Confluent's framing, and that in base64.
func avroStrings(schemaID uint32, texts ...string) string {
	frame := binary.BigEndian.AppendUint32([]byte{0}, schemaID)
	for _, text := range texts {
		frame = binary.AppendVarint(frame, int64(len(text)))
		frame = append(frame, text...)
	}
	return base64.StdEncoding.EncodeToString(frame)
}

// paidOrder returns a line for produce --input json.
func paidOrder(at time.Time, customer, item string) string {
	return fmt.Sprintf(
		`{"partition": 0, "timestamp": %d, "key": %q, "keyBase64": true, "value": %q, "valueBase64": true}`+"\n",
		at.UnixMilli(), avroStrings(yearKeySchemaID, customer), avroStrings(yearValueSchemaID, "paid", item))
}

// decodedOrders returns what consume --decode prints for the paid orders of these items.
func decodedOrders(items ...string) string {
	var lines strings.Builder
	for _, item := range items {
		fmt.Fprintf(&lines, `{"status":"paid","item":%q}`+"\n", item)
	}
	return lines.String()
}

// TestKeepingAYear runs the commands of docs/keep-a-year.md, from a secured Kafka into three brokers. Keys and values
// are Avro. Only the addresses and the dates differ from the page, so that the records are never a year old.
func TestKeepingAYear(t *testing.T) {
	t.Parallel()
	p := startProcedure(t, map[string]string{"schema.registry.listeners": "http://127.0.0.1:0"})
	kafka, archive := p.kafka, p.strandline
	registry := startRegistryNode(t)
	registry.command(yearKeySchema, "schema", "register", "orders-key", "-", "--type", "avro")
	registry.command(yearValueSchema, "schema", "register", "orders-value", "-")
	p.follow("1. Prepare the logins")
	login := p.mirrorLogin()
	p.page = "keep-a-year.md"
	login += "\n" + p.codeLines("1. Start", `[a-z.]+=`)
	require.NoError(t, os.WriteFile(filepath.Join(p.dir, "mirror.properties"), []byte(login), 0o600))

	march := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -100)
	april := march.AddDate(0, 0, 31)
	ours := strings.NewReplacer(
		"2026-03-01", march.Format(time.DateOnly),
		"2026-04-01", april.Format(time.DateOnly),
		"https://registry.example.com:8081", registry.url,
	)
	follow := func(heading string) string {
		return p.run(
			"export STRANDLINE_COMMAND_CONFIG=new.properties\n" + ours.Replace(p.codeLines(heading, "strandline ")),
		)
	}
	archived := func() string { return archive.command("", "consume", "orders", "--exit-at-end", "--decode") }

	kafka.command("", "topic", "create", "orders", "--partitions", "2", "--config", "retention.ms=200d")
	records := paidOrder(march.Add(-time.Millisecond), "user-7", "february") +
		paidOrder(march, "user-7", "march") +
		paidOrder(march, "user-8", "another") +
		paidOrder(april, "user-7", "april") +
		paidOrder(april.Add(-time.Millisecond), "user-7", "late")
	kafka.command(records, "produce", "orders", "--input", "json")
	follow("1. Start")
	kit.AwaitMirrored(t, kafka.writer, archive.writer, "orders", mirrorcheck.Options{})
	kit.Eventually(t, waitTimeout, "the schemas arrive", func() bool {
		return archive.command("", "schema", "list") == registry.command("", "schema", "list")
	})
	watched := follow("2. Watch")
	require.Contains(
		t,
		watched,
		"these topics have their own retention, and keep records that the source deletes: orders",
	)
	require.Contains(t, watched, march.Add(-time.Millisecond).Format(time.DateOnly))

	kafka.command("", "topic", "trim", "orders", "--before", "end", "--execute")
	kafka.command(paidOrder(time.Now(), "user-7", "today"), "produce", "orders", "--input", "json")
	kit.Eventually(t, waitTimeout, "the archive has seen Kafka's new log start", func() bool {
		return strings.Contains(archived(), "today")
	})

	archive.command("", "tier", "flush")
	ofTheKey := decodedOrders("february", "march", "april", "late", "today")
	require.Equal(t, ofTheKey+decodedOrders("march", "another", "late"), follow("3. Find"))

	require.NoError(t, os.WriteFile(filepath.Join(p.dir, "keys.txt"), []byte("user-8\n"), 0o600))
	require.Contains(t, follow("4. Erase"), "proof: at ")
	kafka.command(paidOrder(time.Now(), "user-9", "afterwards"), "produce", "orders", "--input", "json")
	left := ofTheKey + decodedOrders("afterwards")
	kit.Eventually(t, waitTimeout, "the archive copies on", func() bool { return archived() == left })
	require.Equal(t, ofTheKey+decodedOrders("march", "late"), follow("3. Find"), "the erased offset is no gap")
	require.ErrorIs(
		t,
		archive.client().ProduceSync(t.Context(), kgo.StringRecord("early")).FirstErr(),
		kerr.PolicyViolation,
	)

	follow("5. Replay")
	require.Equal(t, decodedOrders("march", "late"),
		kafka.command("", "consume", "orders-replay", "--exit-at-end", "--decode", "--schema-registry", registry.url))
	require.Contains(t, kafka.command("", "group", "list"), "billing")

	archive.command("", "mirror", "promote", "archive", "--execute")
	require.NotContains(t, archive.command("", "topic", "list"), "orders-replay")
	archive.command(paidOrder(time.Now(), "user-9", "promoted"), "produce", "orders", "--input", "json")
	require.Equal(t, left+decodedOrders("promoted"), archived())
	require.Equal(t, "31536000000", archive.config("orders", "retention.ms"))
}
