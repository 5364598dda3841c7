package migration

import (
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

// TestKeepingAYear runs the commands of docs/keep-a-year.md, from a secured Kafka into three brokers. Only the dates
// differ, so that their records are never a year old.
func TestKeepingAYear(t *testing.T) {
	t.Parallel()
	p := startProcedure(t)
	kafka, archive := p.kafka, p.strandline
	p.follow("1. Prepare the logins")
	p.page = "keep-a-year.md"
	march := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -100)
	april := march.AddDate(0, 0, 31)
	dates := strings.NewReplacer("2026-03-01", march.Format(time.DateOnly), "2026-04-01", april.Format(time.DateOnly))
	follow := func(heading string) string {
		return p.run(
			"export STRANDLINE_COMMAND_CONFIG=new.properties\n" + dates.Replace(p.codeLines(heading, "strandline ")),
		)
	}
	line := func(at time.Time, key, value string) string {
		return fmt.Sprintf(`{"partition": 0, "timestamp": %d, "key": %q, "value": %q}`+"\n", at.UnixMilli(), key, value)
	}
	values := func(topic string) string { return archive.command("", "consume", topic, "--exit-at-end") }

	kafka.command("", "topic", "create", "orders", "--partitions", "2", "--config", "retention.ms=200d")
	records := line(march.Add(-time.Millisecond), "user-7", "february") +
		line(march, "user-7", "march") +
		line(march, "user-8", "another") +
		line(april, "user-7", "april") +
		line(april.Add(-time.Millisecond), "user-7", "late")
	kafka.command(records, "produce", "orders", "--input", "json")
	follow("1. Start the archive")
	kit.AwaitMirrored(t, kafka.writer, archive.writer, "orders", mirrorcheck.Options{})
	checked := follow("2. Check it")
	require.Contains(
		t,
		checked,
		"these topics have their own retention, and keep records that the source deletes: orders",
	)
	require.Contains(t, checked, march.Add(-time.Millisecond).Format(time.RFC3339))

	kafka.command("", "topic", "trim", "orders", "--before", "end", "--execute")
	kafka.command(line(time.Now(), "user-7", "today"), "produce", "orders", "--input", "json")
	kit.Eventually(t, waitTimeout, "the archive has seen Kafka's new log start", func() bool {
		return strings.Contains(values("orders"), "today")
	})

	history := line(march.AddDate(0, 0, -150), "user-7", "history")
	require.NoError(t, os.WriteFile(filepath.Join(p.dir, "history.jsonl"), []byte(history), 0o600))
	follow("3. Load older history")
	require.Equal(t, "history\n", values("orders-history"))

	archive.command("", "tier", "flush")
	require.Equal(t, "march\nlate\n", follow("4. Find a month"))

	require.NoError(t, os.WriteFile(filepath.Join(p.dir, "keys.txt"), []byte("user-8\n"), 0o600))
	require.Contains(t, follow("5. Erase"), "proof: at ")
	kafka.command(line(time.Now(), "user-9", "afterwards"), "produce", "orders", "--input", "json")
	const left = "february\nmarch\napril\nlate\ntoday\nafterwards\n"
	kit.Eventually(t, waitTimeout, "the archive copies on", func() bool { return values("orders") == left })
	require.Equal(t, "march\nlate\n", follow("4. Find a month"), "the erased offset is no gap")
	require.ErrorIs(
		t,
		archive.client().ProduceSync(t.Context(), kgo.StringRecord("early")).FirstErr(),
		kerr.PolicyViolation,
	)

	follow("6. Promote it")
	archive.command("promoted\n", "produce", "orders", "--partition", "0")
	require.Equal(t, left+"promoted\n", values("orders"))
	require.Equal(t, "31536000000", archive.config("orders", "retention.ms"))
}
