package usage

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestOnlyAValueOfTheCommandLineIsFinal(t *testing.T) {
	cmd := &cobra.Command{}
	partition := cmd.PersistentFlags().Int32("partition", -1, "")
	MakeFlagsStrict(cmd)
	for _, byDefault := range []string{"1", "2"} { // as two keys of a client's file set one flag
		require.NoError(t, cmd.Flag("partition").Value.Set(byDefault))
	}
	require.EqualError(t, FlagError(cmd.ParseFlags([]string{"--partition=010", "--partition=010", "--partition=3"})),
		"--partition 3: it takes one value, and is already given as 010")
	require.EqualValues(t, 10, *partition)
}

func TestAConfigTakesOneValue(t *testing.T) {
	require.NoError(t, CheckConfigsAgree([]string{"a=1", "b=2", "a=1"}))
	require.ErrorContains(t, CheckConfigsAgree([]string{"a=1", "b=2", "a=2"}), "already given as 'a=1'")
}

func TestTheHelpShowsSwitchesWithoutAValue(t *testing.T) {
	for _, line := range []string{"--help", "sub --help", "help sub", "completion bash --help"} {
		root, sub := &cobra.Command{
			Use:     "x",
			Version: "1",
		}, &cobra.Command{
			Use: "sub",
			Run: func(*cobra.Command, []string) {},
		}
		root.AddCommand(sub)
		MakeFlagsStrict(root)
		var help strings.Builder
		root.SetOut(&help)
		root.SetArgs(strings.Fields(line))
		require.NoError(t, root.Execute())
		require.Contains(t, help.String(), "-h, --help  ", line)
		require.NotContains(t, help.String()+Reference(root), "[=", line)
	}
}
