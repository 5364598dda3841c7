package security

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommandsWithRightsOnOneTopic(t *testing.T) {
	t.Parallel()
	s := startSite(t, nil)
	s.administer(t, "topic create users --partitions 3 --config cleanup.policy=compact --config segment.ms=123456789")
	files := map[string]string{}
	for user, rights := range map[string]string{"owner": "All", "writer": "Write", "cleaner": "Delete"} {
		s.administer(t, "user set "+user)
		s.administer(t, "acl grant --topic users --principal "+user+" --operation "+rights)
		files[user] = clientFile(t, s.javaSCRAM(user))
	}
	run := func(user, stdin, line string, wantCode int) string {
		t.Helper()
		out, code := runAs(t, files[user], stdin, strings.Fields(line)...)
		require.Equal(t, wantCode, code, "%s: %s", line, out)
		return out
	}
	var keys string
	for i := range 30 {
		keys += fmt.Sprintf("user-%d=v\n", i)
	}
	const produce = "produce users --key-separator = --null-marker NULL"
	run("owner", keys, produce+" --partitioner crc32", 0)
	require.Contains(t, run("owner", "user-1=NULL", produce, 0), "placed by crc32")
	run("writer", "new=v", produce, 0)
	require.Regexp(t, "you may not read users.*--partitioner", run("writer", "user-2=NULL", produce, 1))
	run("writer", "user-2=NULL", produce+" --partitioner crc32", 0)
	require.NotContains(t, s.Log(), "request denied", "a sample leaves no denial")

	s.administer(t, "consume users --group hidden --exit-at-end")
	described := run("owner", "", "topic describe users", 0)
	require.Regexp(t, `segment.ms +123456789`, described)
	require.Regexp(t, `(?s)\n2 +1 +0 +\d+ .*newest timestamp +20`, described)
	require.NotContains(t, described, "hidden")
	require.NotContains(t, run("writer", "", "topic describe users", 0), "123456789")

	run("owner", "", "topic alter users --config cleanup.policy=compact,delete", 0)
	run("cleaner", "", "topic trim users --older-than 1ms", 0) // the leader vouches for the timestamps
	run("writer", `{"key":"k","value":"v","timestamp":-1}`, "produce users --input json --partitioner crc32", 0)
	require.Contains(t, run("cleaner", "", "topic trim users --before @9999999999999", 1), "needs Read on topic users")
	require.Contains(t, run("cleaner", "", "topic trim users --older-than 1d", 0), "not that old")
	run("cleaner", "", "topic trim users --before 1 --execute", 0)

	run("owner", "", "topic delete users --dry-run", 0)
	require.Contains(t, run("writer", "", "topic delete users --dry-run", 1), "needs Delete")

	preview := s.administer(t, "acl grant --topic users --principal writer --operation Write --operation Read --dry-run")
	require.Contains(t, preview, "would grant 1 ACL\n")
	require.NotContains(t, preview, "Write")
}
