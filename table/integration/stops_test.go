package integration

import (
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestGapsStopTheTable(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "events")
	s.cli("", "topic", "create", "others")
	s.produce(numbered("events", 0, 0, 5)...)
	s.cli("", "topic", "trim", "events", "--before", "2", "--execute")
	require.Contains(t, s.copyAll("events"), "added 3 rows", "a new table starts at the log start")

	s.produce(numbered("events", 0, 5, 5)...)
	s.produce(numbered("others", 0, 0, 1)...)
	s.cli("", "topic", "trim", "events", "--before", "8", "--execute")
	require.Regexp(t, "offsets 5 to 7 of partition 0.*--accept-gap",
		s.fails(1, "run", "events", "others", "--exit-at-end"))
	require.Equal(t, 1, s.status("others").Rows, "other tables go on")
	require.Contains(t, s.status("events").Stopped, "offsets 5 to 7")
	require.Contains(t, s.copyAll("events", "--accept-gap"), "added 2 rows")

	w := s.start("events", "--interval", "100ms")
	w.await(t, "copying the topic")
	s.cli("", "topic", "delete", "events")
	s.cli("", "topic", "create", "events")
	require.NoError(t, s.client().ProduceSync(t.Context(), numbered("events", 0, 100, 20)...).FirstErr())
	require.Equal(t, 1, w.end(0))
	require.Regexp(t, "created again.*--accept-gap", w.log())
	require.Contains(t, s.copyAll("events", "--accept-gap"), "added 20 rows")
	got := s.status("events")
	require.Equal(t, []any{25, "expired", "recreated"}, []any{got.Rows, got.Gaps[0]["cause"], got.Gaps[1]["cause"]})
}

func TestARecoveryThatCutsTheLogStopsTheTable(t *testing.T) {
	t.Parallel()
	set := map[string]string{"remote.store.url": "file://" + t.TempDir(), "listeners": "PLAINTEXT://" + kit.FreeAddr(t)}
	s := newSite(t, set)
	s.cli("", "topic", "create", "events")
	s.produce(numbered("events", 0, 0, 5)...)
	s.cli("", "tier", "flush")
	s.broker.Restart(false) // the lost records have a leader epoch of their own
	s.produce(numbered("events", 0, 5, 5)...)
	w := s.start("events", "--interval", "100ms")
	s.awaitRows("events", 10)
	s.broker.Kill()

	s.broker = kit.Start(t, set)
	require.Equal(t, 1, w.end(0))
	require.Contains(t, w.log(), "If the cluster was recovered, start the command again")
	s.cli("", "tier", "recover", "--execute")
	const cut = "cut at offset 5, .* up to 10.*--accept-gap"
	require.Regexp(t, cut, s.fails(1, "run", "events", "--exit-at-end"))
	require.NoError(t, s.client().ProduceSync(t.Context(), numbered("events", 0, 100, 10)...).FirstErr())
	require.Regexp(t, cut, s.fails(1, "run", "events", "--exit-at-end"), "though the log has grown past the position")
	require.Contains(t, s.copyAll("events", "--accept-gap"), "added 10 rows")
}

func TestStatusWarnsOfATopicThatBecameCompacted(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "users")
	s.copyAll("users")
	require.Empty(t, s.status("users").Warning)
	s.cli("", "topic", "alter", "users", "--config", "cleanup.policy=compact")
	require.Regexp(t, "warning +the topic is compacted.*--keep-history",
		s.cli("", s.args([]string{"status", "users"})...))
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "users", "--config", "cleanup.policy=compact")
	require.Contains(t, s.fails(1, "run", "users"), "--keep-history")
	require.Contains(t, s.fails(1, "status", "users"), "has no table of the topic users")
	require.Contains(t, s.fails(1, "run", "absent", "--exit-at-end"), "UNKNOWN_TOPIC_OR_PARTITION")
	require.Contains(t, s.fails(2, "run", "../users"), "cannot have a table")
	require.Contains(t, s.fails(2, "run", "users", "--schema", writeFile(t, `{"id": 1}`)), "JSON Schema")
	require.Contains(t, s.copyAll("users", "--keep-history"), "added 0 rows")

	old := s.warehouse[len("file://"):]
	require.NoError(t, os.Rename(old, old+"2"))
	s.warehouse += "2"
	require.Contains(t, s.fails(1, "run", "users", "--keep-history"), "move it back")

	s.onMinIO().Set(func(r *http.Request) kit.Fault {
		if r.Header.Get("If-None-Match") != "" {
			return kit.Fault{Status: http.StatusNotImplemented, Code: "NotImplemented"}
		}
		return kit.Fault{}
	})
	require.Contains(t, s.fails(1, "run", "users", "--keep-history"), "lacks conditional writes")
}

// systemd restarts the writer after a signal, and would not after Go's exit code 2.
func TestACrashIsNotMistakenForAWrongCommandLine(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("a\n", "produce", "orders")
	w := s.start("orders", "--interval", "1s")
	s.awaitRows("orders", 1)
	require.Equal(t, -1, w.end(syscall.SIGQUIT), "it ends by a signal")
	require.Contains(t, w.log(), "SIGQUIT: quit")
}

// A container may have the variables of a secured broker, but not the file with the rest of its keys.
func TestOnlyTheStoresKeysOfAServerCount(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("a\n", "produce", "orders")
	file := filepath.Join(t.TempDir(), "server.properties")
	keys := "listeners=SASL_SSL://:9092\nlog.dirs=~/logs\nremote.store.endpoint=\n"
	require.NoError(t, os.WriteFile(file, []byte(keys), 0o600))
	out, errOut, code := s.broker.CLI("", s.args([]string{"run", "orders", "--exit-at-end", "--config", file})...)
	require.Zero(t, code, errOut)
	require.Contains(t, out, "added 1 row")
	require.Contains(t, errOut, "warning: remote.store.endpoint")
	require.NotContains(t, errOut, "log.dirs")
}

func TestThePresetGivesTheRights(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{
		"listeners":                  "SASL_PLAINTEXT://127.0.0.1:0",
		"inter.broker.listener.name": "SASL_PLAINTEXT",
		"sasl.enabled.mechanisms":    "PLAIN",
		"super.users":                "User:admin",
		"authorizer.class.name":      "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"schema.registry.listeners":  "http://" + kit.FreeAddr(t),
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="a" user_lake="l";`,
	})
	login := func(name string) string {
		return writeFile(t,
			"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username="+name+"\nsasl.password="+name[:1])
	}
	s.broker.CommandConfig, s.flags = login("admin"), []string{"--command-config", login("lake")}
	s.cli("", "topic", "create", "orders")
	s.register("orders-value", "avro", `{"type": "record", "name": "O", "fields": [{"name": "id", "type": "int"}]}`)
	s.cli(`{"id": 1}`, "produce", "orders", "--schema", "orders-value")
	require.Contains(t, s.fails(1, "run", "orders"), "TOPIC_AUTHORIZATION_FAILED")
	s.cli("", "acl", "grant", "--principal", "lake", "--table", "--topic", "orders")
	w := s.start("orders")
	s.awaitRows("orders", 1)
	require.Zero(t, w.end(syscall.SIGTERM))
	require.NotContains(t, w.log(), "WARN")
	require.Regexp(t, `orders +0 +1 `, s.cli("", "group", "describe", "strandline-table-orders"))
}
