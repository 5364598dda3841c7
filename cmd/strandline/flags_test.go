package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/usage/usagetest"
)

func TestLeadingZerosAreNotOctal(t *testing.T) {
	for _, c := range []struct{ command, sub, flag, typed, want string }{
		{"topic", "create", "partitions", "010", "10"},
		{"topic", "create", "partitions", "100", "100"},
		{"topic", "create", "partitions", "00", "0"},
		{"group", "reset-offsets", "shift-by", "-009", "-9"},
		{"txn", "list", "producer-id", "010,0,020", "[10,0,20]"},
	} {
		cmd, _, err := newRootCommand().Find([]string{c.command, c.sub})
		require.NoError(t, err)
		require.NoError(t, cmd.Flags().Set(c.flag, c.typed))
		require.Equal(t, c.want, cmd.Flag(c.flag).Value.String())
	}
}

func TestARepeatedFlagAddsUpOrIsRefused(t *testing.T) {
	require.Equal(t, []string{"output", "timeout"}, usagetest.RepeatEveryFlag(t, newRootCommand()))
}
