package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/client"
	"strandline/admin/usage"
	"strandline/cmd/strandline/consume"
	"strandline/cmd/strandline/produce"
)

func TestMistypedWords(t *testing.T) {
	for _, args := range [][]string{
		{"group", "descripe"},
		{"grop"},
		{"group", "list", "--stat", "Empty"},
		{"topic", "crate"},
		{"segment", "dmp"},
		{"docz"},
	} {
		root := newRootCommand()
		root.SetArgs(args)
		err := root.Execute()
		code := &usage.ExitError{}
		require.ErrorAs(t, err, &code)
		require.Equal(t, usage.ExitUsage, code.Code)
		require.NotContains(t, err.Error(), "docs", "hidden commands are not offered")
		if args[0] != "docz" {
			require.Contains(t, err.Error(), "did you mean", args)
		}
	}
}

func TestKafkaFlagsGetAHint(t *testing.T) {
	require.Contains(t, usage.UnknownFlagHint(consume.Command(&client.Flags{}), "from-beginning"), "--offset beginning")
	require.Empty(t, usage.UnknownFlagHint(produce.Command(&client.Flags{}), "from-beginning"))
}
