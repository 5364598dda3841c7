package operating

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

func TestALoneBrokerThatKeepsCrashingIsNamed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	dirs := []string{filepath.Join(dir, "a"), filepath.Join(dir, "b"), filepath.Join(dir, "c")}
	s := kit.Start(t, map[string]string{"log.dirs": strings.Join(dirs, ",")})
	for crashes := 1; crashes <= 3; crashes++ {
		s.Restart(true)
		kit.Eventually(t, time.Minute, "the events are on the disk", func() bool {
			return strings.Count(storedEvents(t, s), `"kind":"unclean-stop"`) == crashes*len(dirs)
		})
		status, _, code := s.CLI("", "cluster", "status", "--check")
		require.Zero(t, code, status)
		require.Regexp(t, `uptime\n.* \d+ (s|min)\n`, status)
		require.Equal(t, crashes == 3, strings.Contains(status, "Needs attention: node 1: it keeps crashing: 3"), status)
		found, _, _ := examine(t, s)
		require.Equal(t, crashes == 3, found["node-keeps-crashing"].Code != "")
	}
}

func storedEvents(t *testing.T, s *kit.Server) (text string) {
	names, err := filepath.Glob(filepath.Join(s.Dir, "metadata", "events", "cluster-*"))
	require.NoError(t, err)
	for _, name := range names {
		lines, err := os.ReadFile(name)
		require.NoError(t, err)
		text += string(lines)
	}
	return text
}

func TestRecordsThatArriveExpiredBecomeAnEvent(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"remote.store.url": "file://" + t.TempDir()})
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr), kgo.ClientID("shop"))
	require.NoError(t, err)
	defer client.Close()
	for topic, c := range map[string]struct {
		flags  string
		events int
	}{
		"orders":  {"", 1},
		"bucket":  {" --config write.path=bucket", 1},
		"stamped": {" --config message.timestamp.type=LogAppendTime", 0},
		"kept":    {" --config retention.ms=-1", 0},
	} {
		mustRun(t, s, "topic create "+topic+c.flags)
		for range 2 {
			record := &kgo.Record{Topic: topic, Timestamp: time.Date(2001, 2, 3, 12, 0, 0, 0, time.UTC)}
			require.NoError(t, client.ProduceSync(t.Context(), record).FirstErr())
		}
		events, _, _ := s.CLI("", "cluster", "events", "--topic", topic, "-o", "json")
		require.Equal(t, c.events, strings.Count(events, `"timestamp":"2001-`), events)
		require.Equal(t, c.events, strings.Count(events, `"client_id":"shop"`), events)
	}

	mustRun(t, s, "topic alter orders --config message.timestamp.before.max.ms=3600000")
	kit.Eventually(t, time.Minute, "the topic refuses old records", func() bool {
		record := &kgo.Record{Topic: "orders", Timestamp: time.Date(2001, 2, 3, 12, 0, 0, 0, time.UTC)}
		return errors.Is(client.ProduceSync(t.Context(), record).FirstErr(), kerr.InvalidTimestamp)
	})
}
