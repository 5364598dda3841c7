package process

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// startSource starts a broker whose topic orders has uploaded four records in each of three partitions. It returns the
// store's URL.
func startSource(t *testing.T) (shell, string) {
	store := "file://" + t.TempDir()
	source := shell{kit.Start(t, map[string]string{
		"remote.store.url":                    store,
		"remote.recovery.window.ms":           "3600000",
		"remote.object.delete.delay.ms":       "0",
		"remote.manifest.interval.ms":         "200",
		"remote.log.manager.task.interval.ms": "200",
		"log.retention.check.interval.ms":     "200",
		"log.initial.task.delay.ms":           "0",
		"offsets.topic.num.partitions":        "1",
		"schema.registry.listeners":           "http://127.0.0.1:0",
	}), t}
	source.does("", "topic", "create", "orders", "--partitions", "3")
	source.feed("orders", 3, 0, 4)
	source.flush()
	return source, store
}

func (s shell) flush() { s.does("", "tier", "flush", "--timeout", "1m") }

// everything returns the records of a topic as JSON, in a fixed order and without the topic's name.
func (s shell) everything(topic string) []string {
	out := s.does("", "consume", topic, "-o", "json", "--exit-at-end", "--timeout", "1m")
	return slices.Sorted(strings.Lines(strings.ReplaceAll(out, `"`+topic+`"`, `""`)))
}

func (s shell) page(path string) string {
	s.t.Helper()
	code, page := s.Get(path)
	require.Equal(s.t, http.StatusOK, code, page)
	return page
}

// justNow returns the present for --as-of. Whatever happens after the call is later.
func justNow(t *testing.T) string {
	at := time.Now().UnixMilli()
	kit.Eventually(t, time.Minute, "the clock moves", func() bool { return time.Now().UnixMilli() > at })
	return fmt.Sprint("@", at)
}

func TestTheManualBringsDeletedRecordsBack(t *testing.T) {
	w := newWorkshop(t)
	production, _ := startSource(t)
	want, before := production.everything("orders"), justNow(t)
	require.Len(t, want, 12)
	production.does("", "topic", "alter", "orders", "--config", "retention.ms=1")
	kit.Eventually(t, time.Minute, "retention has deleted the records", func() bool {
		out, _, code := production.CLI("", "consume", "orders", "--exit-at-end")
		return code == 0 && out == ""
	})
	production.does("", "topic", "alter", "orders", "--delete-config", "retention.ms")
	production.flush()

	w.env = append(w.env, "STRANDLINE_BOOTSTRAP="+production.Addr)
	recipe := kit.Recipe(t, "../../docs/undo.md", "I deleted records by mistake", "sh")
	recipe = strings.ReplaceAll(recipe, "2026-12-30T09:00Z", before)
	w.run("sh", "-ec", recipe)
	require.Equal(t, want, production.everything("orders-restored"))
}

func TestTheManualUndoesADeletionAndKeepsTheNewRecords(t *testing.T) {
	w := newWorkshop(t)
	production, _ := startSource(t)
	values := func() []string {
		return lines(production.does("", "consume", "orders", "--exit-at-end", "--timeout", "1m"))
	}
	want := append(values(), "newer")
	production.does("", "topic", "delete", "orders")
	production.does("", "topic", "create", "orders")
	production.does("newer\n", "produce", "orders")
	_, refusal, _ := production.CLI("", "tier", "recover", "--topic", "orders", "--execute")
	id := regexp.MustCompile(`--topic (\S+) brings back`).FindStringSubmatch(refusal)
	require.NotNil(t, id, refusal)

	w.env = append(w.env, "STRANDLINE_BOOTSTRAP="+production.Addr)
	recipe := kit.Recipe(t, "../../docs/undo.md", "A client has created the topic again", "sh")
	w.run("sh", "-c", strings.ReplaceAll(recipe, "ID", id[1]))
	require.ElementsMatch(t, want, values())
}

func TestDevAttachesBeforeItIsReadyAndShowsTheState(t *testing.T) {
	t.Parallel()
	source, store := startSource(t)
	schema := filepath.Join(t.TempDir(), "order.avsc")
	require.NoError(t, os.WriteFile(schema, []byte(`"string"`), 0o600))
	source.does("", "schema", "register", "orders-value", schema)
	source.does("", "consume", "orders", "--group", "app", "--exit-at-end", "--timeout", "1m")
	source.flush()

	s, _ := newDev(t, "--attach", store, "--data-dir", t.TempDir())
	s.Set("remote.attach.interval.ms", "100")
	s.Set("offsets.topic.num.partitions", "1")
	s.MustStart()
	view := shell{s, t}
	resp, err := http.Get(s.Ready.Schemas + "/subjects")
	require.NoError(t, err)
	defer resp.Body.Close()
	subjects, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.JSONEq(t, `["orders-value"]`, string(subjects))
	require.Equal(t, source.everything("orders"), view.everything("orders"))
	require.EqualValues(t, 12, view.group("app").committed())

	require.Equal(t, 1.0, s.Metric("strandline_attached_topic_info", `topic="orders"`, `mode="followed"`))
	kit.Eventually(t, time.Minute, "the store is up, and the lag is shown", func() bool {
		return s.Metric("strandline_remote_store_up") == 1 &&
			strings.Contains(view.page("/console/topic?name=orders"), "behind the source's store")
	})
	require.Zero(t, s.Metric("strandline_remote_uncovered_topics"), "no alert asks for a backup")
	require.NotContains(t, source.page("/metrics"), "strandline_attached")
	require.Regexp(t, `(?s)Attached topics.*>orders<.*followed.*served`, view.page("/console/tier"))
	require.Contains(t, view.page("/console/topics"), "followed")
	require.Contains(t, view.page("/"), "Attached to another")
	require.Contains(t, view.page("/console/topic/configs?name=orders"), "no effect in this attached topic")
	writes := regexp.MustCompile(
		`href="/console/produce|href="/console/topic/trim|name="partitions"|name="value.retention.ms"|name="value"`)
	for _, path := range []string{
		"topic?name", "topic/configs?name", "topic/trim?name", "records?topic", "produce?topic",
	} {
		require.NotRegexp(t, writes, view.page("/console/"+path+"=orders"), path)
	}

	// A second start adds what the source has gained.
	source.does("", "topic", "create", "later")
	source.does("one\n", "produce", "later")
	source.flush()
	s.Restart(true)
	require.Len(t, view.everything("later"), 1)

	source.does("", "topic", "delete", "later")
	kit.Eventually(t, time.Minute, "the deleted topic waits", func() bool {
		return s.Metric("strandline_attached_topic_waiting_partitions", `topic="later"`, `reason="deleted"`) == 1
	})
	for _, path := range []string{"/console/tier", "/console/topic?name=later"} {
		require.Contains(t, view.page(path), "the source has deleted the topic")
	}

	// The name now belongs to another topic at the source, which does not keep the others from being served.
	source.does("", "topic", "create", "later")
	source.does("two\n", "produce", "later")
	source.flush()
	s.Restart(false)
	require.Contains(t, s.Log(), "no further topics are attached")
	require.Len(t, view.everything("orders"), 12)

	require.Zero(t, s.Stop())
	s.Flags = append(s.Flags, "--as-of", justNow(t))
	s.Spawn()
	require.Equal(t, 1, s.Wait(time.Minute))
	require.Contains(t, s.Log(), "attached already, as followed")
}

func TestDevKeepsTheTimeOfAFrozenView(t *testing.T) {
	t.Parallel()
	source, store := startSource(t)
	s, _ := newDev(t, "--attach", store, "--as-of", "now", "--data-dir", t.TempDir())
	s.MustStart()
	source.feed("orders", 3, 4, 5)
	source.flush()
	s.Restart(false)
	require.Len(t, shell{s, t}.everything("orders"), 12)
	require.Contains(t, s.Log(), "--as-of keeps its time from the first start")

	require.Zero(t, s.Stop())
	s.Flags[slices.Index(s.Flags, "now")] = justNow(t)
	s.Spawn()
	require.Equal(t, 1, s.Wait(time.Minute))
	require.Contains(t, s.Log(), "attached already, as frozen")
}

func TestDevAttachesABranchAndKeepsItsRecords(t *testing.T) {
	t.Parallel()
	source, store := startSource(t)
	s, _ := newDev(t, "--attach", store, "--writable", "--data-dir", t.TempDir())
	s.MustStart()
	branch := shell{s, t}
	branch.does("own\n", "produce", "orders")
	want := branch.everything("orders")
	require.Len(t, want, 13)
	require.NotContains(t, s.Log(), "log ends before its remote part", "a new branch has lost nothing")
	require.Equal(t, 1.0, s.Metric("strandline_attached_topic_info", `topic="orders"`, `mode="branch"`))
	require.Contains(t, branch.page("/console/produce?topic=orders"), `name="value"`)

	source.feed("orders", 3, 4, 5)
	source.does("", "topic", "create", "later")
	source.flush()
	s.Restart(true)
	require.Equal(t, want, branch.everything("orders"))
	require.NotContains(t, branch.does("", "topic", "list"), "later")
	require.Contains(t, s.Log(), "a branch is attached once")
}

func TestDevRefusesABadAttachment(t *testing.T) {
	t.Parallel()
	empty := "file://" + t.TempDir()
	for _, c := range []struct {
		flags []string
		code  int
		text  string
	}{
		{[]string{"--attach", empty}, 2, "--attach goes with --dev"},
		{[]string{"--dev", "--topic", "orders"}, 2, "--topic goes with"},
		{[]string{"--dev", "--attach", ""}, 2, "--attach is empty"},
		{[]string{"--dev", "--attach", empty, "--as-of", "yesterday"}, 2, "want a date"},
		{[]string{"--dev", "--attach", empty}, 1, "no cluster's tier"},
	} {
		s, tmp := newDev(t)
		s.Flags = c.flags
		s.Spawn()
		require.Equal(t, c.code, s.Wait(time.Minute), s.Log())
		require.Contains(t, s.Log(), c.text)
		require.NotContains(t, s.Log(), "broker ready")
		require.Empty(t, namesIn(t, tmp))
	}
}
