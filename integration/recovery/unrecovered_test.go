package recovery

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/recovery"
)

func TestUnrecoveredStateReturnsAfterAnUrgentTopic(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	store["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	store["super.users"] = "User:ANONYMOUS"
	store["remote.backup.credentials.enable"] = "true"
	old := startSite(t, 1, store)
	for _, name := range []string{"gone", "rest", "urgent"} {
		old.create(name, 1)
		old.fill(name, 1, 2, "old")
		old.commit("kept", name, 0, 1)
		old.commit("deleted", name, 0, 1)
	}
	old.commit("missing", "rest", 0, 1)
	old.run("topic", "create", "plain", "--config", "remote.storage.enable=false")
	for _, id := range []string{"saved", "revoked"} {
		old.run("quota", "set", "--client-id", id, "producer_byte_rate=1000000")
		old.run("acl", "grant", "--principal", id, "--operation", "Read", "--topic", "rest")
		_, stderr, code := old.Node(1).CLI("a-long-password\n", "user", "set", id)
		require.Zero(t, code, stderr)
	}
	old.flush("gone", "rest", "urgent")
	want := old.records("rest", "urgent")
	old.KillAll()

	s := startSite(t, 1, store)
	require.True(t, s.recover("--topic", "urgent", "--topic", "gone", "--execute").LeavesUnrecovered)
	s.run("tier", "resume")
	require.Contains(t, s.run("tier", "status"), "only chosen topics")
	s.run("topic", "delete", "gone")
	s.run("group", "delete", "deleted")
	s.refused("GROUP_ID_NOT_FOUND", "group", "delete", "missing") // as the retry of a deletion is
	s.run("quota", "set", "--client-id", "revoked", "producer_byte_rate=5")
	s.run("quota", "delete", "--client-id", "revoked")
	require.Contains(t, s.run("user", "delete", "revoked"), "will leave it out")
	require.Contains(t, s.run("acl", "revoke", "--principal", "revoked", "--all"), "will leave it out")
	s.KillAll()
	s.Start()

	plan := s.recover("--execute")
	require.Equal(t, recovery.OmittedSettings{Groups: []string{"deleted", "missing"}}, plan.LeftOut)
	require.Equal(t, []string{"__consumer_offsets", "plain", "rest", "urgent"},
		strings.Fields(s.run("topic", "list", "--names")))
	require.Equal(t, want, s.records("rest", "urgent"))
	require.Equal(t, map[string]string{"rest-0": "1 note", "urgent-0": "1 note"}, s.offsets("kept"))
	require.Empty(t, s.offsets("deleted"))
	for _, family := range []string{"quota", "user", "acl"} {
		require.Contains(t, s.run(family, "list"), "saved")
		require.NotContains(t, s.run(family, "list"), "revoked")
	}

	s.run("quota", "delete", "--client-id", "saved")
	require.Contains(t, s.run("tier", "recover", "--execute"), "No topic needs a recovery")
	require.NotContains(t, s.run("quota", "list"), "saved", "the rest returns once")
	require.NotContains(t, s.run("tier", "status"), "only chosen topics")
	s.refused("there is no user", "user", "delete", "revoked")
	s.refused("there is no such ACL", "acl", "revoke", "--principal", "revoked", "--all")
}
