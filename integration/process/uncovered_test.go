package process

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestCreateSaysWhenATopicHasNoBackup(t *testing.T) {
	t.Parallel()
	create := func(s *kit.Server, line string) (warning string) {
		t.Helper()
		args := strings.Fields(line)
		out, errOut, code := s.CLI("", append([]string{"topic", "create"}, args...)...)
		require.Zero(t, code, errOut)
		require.Equal(t, "created topic "+args[0]+" with 1 partition\n", out)
		return errOut
	}
	s := kit.Start(t, nil)
	require.Regexp(t, "topic bare is not covered by the backup.*remote.store.url", create(s, "bare"))

	s = kit.Start(t, map[string]string{"remote.store.url": "file://" + t.TempDir()})
	require.Empty(t, create(s, "events"))
	require.Contains(t, create(s, "local --config remote.storage.enable=false"), "it is not tiered")
	require.Contains(t, create(s, "paused --config remote.log.copy.disable=true --config local.retention.bytes=-2"),
		"remote.log.copy.disable")
	require.Empty(t, create(s, "offsets --config cleanup.policy=compact"))

	s.Set("log.remote.storage.compacted.enable", "false")
	s.Restart(false)
	warning := create(s, "schemas --config cleanup.policy=compact")
	remedy := strings.Fields(strings.Split(warning, "`")[1])
	shell{s, t}.does("", remedy[1:]...)
	require.NotContains(t, shell{s, t}.does("", "tier", "status", "--admin", s.Admin), "not covered: schemas")
	require.Contains(t, shell{s, t}.does("", "topic", "describe", "schemas"), "whole log")
}
