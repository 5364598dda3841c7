package clients

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"strandline/integration/kit"
)

const (
	replayedRecords = 3
	// replayWait is long enough for the broker to omit a partition (api A8), although kafka-go takes off a quarter.
	replayWait = 1500 * time.Millisecond
)

// TestEveryClientOutlastsASlowTier requires that no client fails, stalls or skips a record when a slow tier outlasts
// its fetches.
func TestEveryClientOutlastsASlowTier(t *testing.T) {
	t.Parallel()
	t.Run("a hung store", func(t *testing.T) {
		t.Parallel()
		store := kit.StartMinIO(t, "bucket")
		s := startWithRemoteRecords(t, store.Properties("hung"))
		store.Signal(syscall.SIGSTOP)
		defer store.Signal(syscall.SIGCONT)
		replayWithEveryClient(t, s, func() {
			// This is about ten fetches for each client, more than any default number of retries.
			kit.Eventually(t, limit, "the clients have retried", func() bool {
				return s.Metric("strandline_remote_reads_total") >= 100
			})
			store.Signal(syscall.SIGCONT)
		})
	})
	t.Run("the rate limit", func(t *testing.T) {
		t.Parallel()
		// Two records pass each second, so the queue of all clients is longer than replayWait.
		s := startWithRemoteRecords(t, map[string]string{
			"remote.store.url": "file://" + filepath.Join(t.TempDir(), "tier"),
			"remote.log.manager.fetch.max.bytes.per.second": "2000",
		})
		replayWithEveryClient(t, s, func() {})
		require.Greater(t, s.Metric("strandline_remote_fetch_throttle_seconds_total"), replayWait.Seconds())
	})
}

// startWithRemoteRecords starts a broker whose topic "old" has its records only in the store, in batches of 1 kB.
func startWithRemoteRecords(t *testing.T, settings map[string]string) *kit.Server {
	settings["log.initial.task.delay.ms"] = "100"
	settings["log.retention.check.interval.ms"] = "100"
	settings["remote.log.manager.task.interval.ms"] = "100"
	settings["group.initial.rebalance.delay.ms"] = "0"
	settings["offsets.topic.num.partitions"] = "1"
	s := kit.Start(t, settings)
	run := func(stdin string, args ...string) {
		_, errOut, code := s.CLI(stdin, args...)
		require.Zero(t, code, errOut)
	}
	run("", "topic", "create", "old", "--partitions", "1", "--config", "local.retention.ms=1",
		"--config", "compression.type=uncompressed")
	for range replayedRecords {
		run(strings.Repeat("v", 930)+"\n", "produce", "old")
	}
	run("", "tier", "flush")
	kit.Eventually(t, limit, "the records have left the disk", func() bool {
		logs, err := filepath.Glob(filepath.Join(s.Dir, "logs", "old-0*", "*.log"))
		return err == nil && len(logs) == 1 && filepath.Base(logs[0]) == fmt.Sprintf("%020d.log", replayedRecords)
	})
	return s
}

// replayWithEveryClient lets all clients read the topic "old" side by side, and calls meanwhile once they have begun.
func replayWithEveryClient(t *testing.T, s *kit.Server, meanwhile func()) {
	java := kit.JavaClient(t, "testdata/ReadOffsets.java", s.Addr, "old", fmt.Sprint(replayWait.Milliseconds()))
	drivers := map[string]driver{}
	for _, c := range table {
		drivers[c.name] = c.start(t, s.Addr)
	}
	java.Say(fmt.Sprint(replayedRecords))
	var readers errgroup.Group
	for name, d := range drivers {
		readers.Go(func() error {
			records, err := d.consume("old", 0, 0, replayedRecords, replayWait)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			var offsets []int64
			for _, r := range records {
				offsets = append(offsets, r.Offset)
			}
			if fmt.Sprint(offsets) != "[0 1 2]" {
				return fmt.Errorf("%s read the offsets %v", name, offsets)
			}
			return nil
		})
	}
	meanwhile()
	require.NoError(t, readers.Wait())
	require.Equal(t, "0 1 2", java.Hear(limit))
}
