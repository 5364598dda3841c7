package usage

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// referenceColumns is the width at which the descriptions of flags wrap.
const referenceColumns = 120

// Reference returns the help of cmd and of its visible subcommands as sections of docs/commands.md.
// Flags that a family of commands shares appear once, in the family's section.
func Reference(cmd *cobra.Command) string {
	var b strings.Builder
	path := cmd.CommandPath()
	fmt.Fprintf(&b, "\n%s %s\n\n```text\n%s\n",
		strings.Repeat("#", len(strings.Fields(path))), path, strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short)))
	section := func(title, text string) {
		if strings.TrimSpace(text) != "" {
			fmt.Fprintf(&b, "\n%s:\n%s\n", title, strings.TrimRight(text, "\n"))
		}
	}
	flagsTitle := "Flags of all subcommands"
	if !cmd.HasAvailableSubCommands() {
		flagsTitle = "Flags"
		section("Usage", "  "+cmd.Parent().CommandPath()+" "+cmd.Use)
	}
	section("Aliases", "  "+strings.Join(cmd.Aliases, ", "))
	section("Examples", cmd.Example)
	hideValuesOfSwitches(cmd)
	section(flagsTitle, cmd.LocalFlags().FlagUsagesWrapped(referenceColumns))
	b.WriteString("```\n" + ReferenceIndex(cmd))
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			b.WriteString(Reference(sub))
		}
	}
	return b.String()
}

// ReferenceIndex returns a list that links the sections of cmd's visible subcommands, or "" if it has none.
func ReferenceIndex(cmd *cobra.Command) string {
	if !cmd.HasAvailableSubCommands() {
		return ""
	}
	var b strings.Builder
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			fmt.Fprintf(&b, "\n- [`%s`](#%s): %s", sub.Name(), strings.ReplaceAll(sub.CommandPath(), " ", "-"), sub.Short)
		}
	}
	return b.String() + "\n"
}
