package operating

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestAPrintedCommandActsOnTheClusterThatWasAsked(t *testing.T) {
	t.Parallel()
	production := kit.Start(t, nil)
	staging := kit.Start(t, map[string]string{
		"remote.store.url":          "file://" + t.TempDir(),
		"remote.recovery.window.ms": "86400000",
	})
	// The shell's default is production.
	run := func(wantCode int, stdin string, args ...string) string {
		stdout, stderr, code := production.CLI(stdin, args...)
		require.Equal(t, wantCode, code, "%v: %s%s", args, stdout, stderr)
		return stdout + stderr
	}
	onStaging := func(wantCode int, stdin string, args ...string) string {
		return run(wantCode, stdin, append([]string{"-b", staging.Addr}, args...)...)
	}
	const topic, usersText = "-orders", "`strandline topic delete x`"
	run(0, "", "topic", "create", "--", topic)
	onStaging(0, "", "topic", "create", "--", topic)
	onStaging(0, usersText+"\n", "produce", "--", topic)
	require.Contains(t, onStaging(0, "", "consume", "--exit-at-end", "--group", usersText, "--", topic), usersText)
	require.Contains(t, onStaging(0, "", "group", "list"), usersText)
	require.Contains(t, onStaging(0, "", "group", "describe", "--all"), usersText)
	onStaging(0, "", "topic", "delete", "--", topic)
	onStaging(0, "", "topic", "create", "--", topic)

	plan, _, _ := production.CLI("", "tier", "recover", "--topic", topic, "-b", staging.Addr, "-o", "json")
	require.Contains(t, plan, "`strandline topic delete "+topic+"`", "JSON has the broker's words")
	refusal := onStaging(1, "", "tier", "recover", "--topic", topic, "--execute")
	advice := regexp.MustCompile("`strandline (topic delete .*?)`").FindStringSubmatch(refusal)
	require.NotNil(t, advice, refusal)
	run(0, "", strings.Fields(advice[1])...)
	require.Contains(t, run(0, "", "topic", "list"), topic)
	require.NotContains(t, onStaging(0, "", "topic", "list"), topic)
}
