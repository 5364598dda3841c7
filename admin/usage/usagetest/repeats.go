// Package usagetest checks the flags of a program's commands.
//
// Goroutines: none.
package usagetest

import (
	"maps"
	"slices"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"strandline/admin/usage"
)

// RepeatEveryFlag gives each flag of each command two values. A list must keep both, and a refusal must name the first.
// It returns the sorted names of the flags that do neither, and so take the last value.
func RepeatEveryFlag(t *testing.T, root *cobra.Command) (lastCounts []string) {
	names := map[string]bool{}
	seen := map[*pflag.Flag]bool{} // subcommands share their parents' flags
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		require.NoError(t, cmd.ParseFlags(nil)) // adds the persistent flags to cmd.Flags
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if !seen[f] && takesLastValue(t, cmd, f) {
				names[f.Name] = true
			}
			seen[f] = true
		})
		for _, sub := range cmd.Commands() {
			if sub.Name() != "completion" { // cobra's own
				walk(sub)
			}
		}
	}
	walk(root)
	return slices.Sorted(maps.Keys(names))
}

func takesLastValue(t *testing.T, cmd *cobra.Command, f *pflag.Flag) bool {
	first, second := "41", "42"
	switch f.Value.Type() {
	case "bool":
		first, second = "true", "false"
	case "duration":
		first, second = "41s", "42s"
	}
	where := cmd.CommandPath() + " --" + f.Name
	require.NoError(t, cmd.Flags().Set(f.Name, first), where)
	if err := cmd.Flags().Set(f.Name, second); err != nil {
		require.ErrorContains(t, usage.FlagError(err), "already given as "+first, where)
		require.Equal(t, first, f.Value.String(), where)
		require.NoError(t, cmd.Flags().Set(f.Name, first), "%s may repeat its value", where)
		return false
	}
	return f.Value.String() != "["+first+","+second+"]"
}
