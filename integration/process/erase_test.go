package process

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"strandline/integration/kit"
)

func TestAnErasureLeavesNoCopyAndNamesWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	const key, secret = "customer-Xw3Kv7", "Zq8Xw3Kv7Jm2Pf9R"
	store := t.TempDir()
	s := shell{kit.Start(t, map[string]string{
		"remote.store.url":                    "file://" + store,
		"remote.journal.interval.ms":          "1000",
		"remote.log.manager.task.interval.ms": "200",
		"remote.object.delete.delay.ms":       "1000",
		"log.segment.delete.delay.ms":         "200",
		"log.remote.compression.type":         "none",
	}), t}
	write := func(topic string, records ...string) {
		s.does(strings.Join(records, "\n"), "produce", topic, "--key-separator", "=")
	}
	filesWith := func(text string, dirs ...string) (found []string) {
		for _, dir := range dirs {
			for _, name := range slices.Sorted(maps.Keys(kit.Files(t, dir, ""))) {
				if data, _ := os.ReadFile(filepath.Join(dir, name)); bytes.Contains(data, []byte(text)) {
					found = append(found, filepath.Join(dir, name))
				}
			}
		}
		return found
	}
	s.line(0, "cluster config set remote.recovery.window.ms=3h") // the journal needs one
	s.line(0, "topic create orders --partitions 1")
	write("orders", "a=1", key+"="+secret, "b=2", key+"="+secret)
	keys := filepath.Join(t.TempDir(), "keys.txt")
	saved, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("nobody\r\n" + key + "\r\n")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(keys, []byte(saved), 0o600))
	erase := "topic erase orders --keys " + keys

	require.Regexp(t, `(?s)would erase 2 records.*warning: offset 3 is the last`, s.line(0, "%s", erase))
	require.Contains(t, s.line(1, "%s --execute", erase), "write another record")
	write("orders", "c=3")
	kit.Eventually(t, time.Minute, "the journal has the secret", func() bool { return len(filesWith(secret, store)) > 0 })

	// A damaged segment's original, the window and an object of another history each wait for the operator.
	original := filepath.Join(s.Dir, "logs", "orders-0", "00000000000000000000.log.bad")
	require.NoError(t, os.WriteFile(original, []byte(secret), 0o600))
	awaitReason := func(reason string) {
		kit.Eventually(t, time.Minute, "the command names "+reason, func() bool {
			return strings.Contains(s.line(1, "%s --execute --timeout 2s", erase), reason)
		})
	}
	awaitReason(original)
	require.Equal(t, "1\n2\n3\n", s.does("", "consume", "orders", "--exit-at-end"))
	require.NoError(t, os.Remove(original))
	awaitReason("the recovery window keeps it")
	s.line(0, "cluster config set remote.recovery.window.ms=0")
	live := filesWith("orders", store)
	live = slices.DeleteFunc(live, func(name string) bool { return filepath.Ext(name) != ".seg" })
	unknown := filepath.Join(filepath.Dir(live[0]), "00000000000000000000-AAAAAAAAQACAAAAAAAAAAA.seg")
	require.NoError(t, os.WriteFile(unknown, []byte(secret), 0o600))
	awaitReason(filepath.Base(unknown))
	require.NoError(t, os.Remove(unknown))

	require.Regexp(t, `(?s)cannot see.*proof: at \d{4}-`, s.line(0, "%s --execute", erase))
	require.Empty(t, filesWith(secret, store, s.Dir))
	require.Empty(t, filesWith(key, store, s.Dir))
	require.NotContains(t, s.Log(), key)
	require.Contains(t, s.line(0, "cluster events"), `started an erasure: topic "orders", records "2"`)

	// This trim leaves its record in the active segment, where no object has it and no search finds it.
	s.line(0, "topic create trimmed --partitions 1")
	write("trimmed", key+"="+secret)
	write("trimmed", "a=1")
	s.line(0, "topic trim trimmed --before 1 --execute")
	s.line(0, "topic erase trimmed --key %s --execute --timeout 1m", key)
	require.Empty(t, filesWith(secret, store, s.Dir))
	require.Equal(t, "1\n", s.does("", "consume", "trimmed", "--exit-at-end"))

	// A key without a record is named, and one that also spells another key erases nothing.
	write("trimmed", "31 32=text")
	write("trimmed", "12=spelled")
	require.Contains(t, s.line(0, "topic erase trimmed --key a --key b"), "no record has 1 of 2 keys (--key number 2)")
	_, refusal, code := s.CLI("", "topic", "erase", "trimmed", "--key", "31 32", "--execute", "--force")
	require.Equal(t, 1, code)
	require.Contains(t, refusal, "also spells another one")
	both := s.does("", "consume", "trimmed", "--search", "31 32", "--in", "exact", "--exit-at-end", "-o", "json")
	first, _, _ := strings.Cut(both, "\n")
	list := filepath.Join(t.TempDir(), "list.jsonl")
	require.NoError(t, os.WriteFile(list, []byte(first), 0o600))
	s.line(0, "topic erase trimmed --records %s --execute --timeout 1m", list)
	require.Equal(t, "1\nspelled\n", s.does("", "consume", "trimmed", "--exit-at-end"))

	s.line(0, "cluster config set remote.recovery.window.ms=1h")
	s.line(0, "topic delete trimmed")
	s.line(0, "topic create trimmed --partitions 1")
	require.Contains(t, s.line(0, "topic erase trimmed --key a"), "a deleted topic with this name")
}
