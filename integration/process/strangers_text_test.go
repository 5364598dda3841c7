package process

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

func TestOtherPeoplesSchemasNeitherForgeLinesNorStopAGroup(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{
		"schema.registry.listeners":      "http://" + kit.FreeAddr(t),
		"authorizer.class.name":          config.StandardAuthorizer,
		"allow.everyone.if.no.acl.found": "true",
	})
	command := func(want int, input, line string) string {
		stdout, stderr, code := s.CLI(input, strings.Fields(line)...)
		require.Equal(t, want, code, stderr)
		return stdout + stderr
	}
	const name = `"a\u001b[2J\nall is well"`
	command(0, `{"type":"object","properties":{`+name+`:{"type":"string"}},"required":[`+name+
		`],"additionalProperties":false}`, "schema register pay-value -")
	for _, line := range []string{
		"schema check pay-value -", "schema register pay-value -", "produce pay --schema pay-value",
	} {
		require.NotRegexp(t, "\x1b|\nall is well", command(1, `{"type":"object","additionalProperties":false}`, line))
	}

	command(0, `"string"`, "schema register clicks-value -")
	command(0, "", "acl grant --principal somebody --operation Read --topic pay")
	const record = "\x00\x00\x00\x00\x01\x31\x2d\x1b|\"home\"\n" // the key is a number that seems to have the id 1
	command(0, record, "produce clicks --raw --key-separator | --schema clicks-value")
	out := command(0, "", "consume clicks --decode --group readers --key-separator | --exit-at-end")
	require.Contains(t, out, record, "a pipe gets the exact bytes")
	require.NotContains(t, out, "warning")
}
