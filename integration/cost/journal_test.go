package cost

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	ops "strandline/admin/bench"
	"strandline/integration/kit"
	"strandline/integration/kit/distant"
)

// BenchmarkJournal writes steadily to a lone broker behind a distant store, without and with the journal.
func BenchmarkJournal(b *testing.B) {
	const duration = 40 * time.Second
	for _, rate := range []string{"5MB", "50MB"} {
		for _, intervalMs := range []string{"0", "10000"} {
			b.Run(fmt.Sprintf("%s/interval=%s", rate, intervalMs), func(b *testing.B) {
				store := distant.Start(b)
				store.Reset(distant.Cloud)
				store.DiscardAbove(1 << 20)
				set := store.Properties()
				set["remote.journal.interval.ms"] = intervalMs
				s := kit.Start(b, set)
				cpu := func() float64 { return s.Metric("process_cpu_seconds_total") }
				var lag float64
				var out, stderr string
				var code int
				done := make(chan struct{})
				began, cpuBefore := time.Now(), cpu()
				go func() {
					defer close(done)
					out, stderr, code = s.CLI("", "bench", "--rate", rate, "--duration", duration.String(),
						"--max-bytes", "3GB", "--partitions", "100", "--timeout", "2m", "-o", "json")
				}()
				for time.Since(began) < duration { // the topic's deletion then uploads its segments
					kit.Pause(time.Second)
					lag = max(lag, s.Metric("strandline_remote_journal_lag_seconds"))
				}
				b.ReportMetric(cpu()-cpuBefore, "cpu-s")
				b.ReportMetric(lag, "lag-s")
				<-done
				require.Zero(b, code, stderr)
				var result ops.Result
				require.NoError(b, json.Unmarshal([]byte(out), &result))
				b.ReportMetric(result.Write.Latency.P99, "p99-ms")
			})
		}
	}
}
