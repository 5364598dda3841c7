package main

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"strandline/admin/client"
)

func TestOnlyCommandsThatTakeTheConnectionFlagsArePrintedWithThem(t *testing.T) {
	root, c := newRootCommand(), &client.Flags{}
	asking := &cobra.Command{Use: "asking", Run: func(*cobra.Command, []string) {}}
	c.AddTo(asking)
	root.AddCommand(asking)
	root.SetArgs([]string{"asking", "-b", "x:1"})
	require.NoError(t, root.Execute())
	for _, args := range []string{"topic trim t --execute", "tier attach", "cluster elect --all", "doctor", "whoami"} {
		require.Equal(t, "strandline "+args+" -b x:1", c.Command(args))
	}
	for _, args := range []string{
		"cluster force-quorum", "tier move a b", "tier check --config FILE", "segment salvage f", "server", "security init",
	} {
		require.Equal(t, "strandline "+args, c.Command(args))
	}
}
