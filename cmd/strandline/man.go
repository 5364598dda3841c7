package main

import (
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"strandline/admin/usage"
)

func newManCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "man DIR",
		Short: "Write a man page for each command",
		Args:  usage.ExactArgs(1, "a folder"),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			root := newRootCommand()
			escapeHelp(root)
			return doc.GenManTree(root, &doc.GenManHeader{
				Section: "1",
				Source:  "Strandline " + version,
				Manual:  "Strandline Manual",
			}, args[0])
		},
	}
}

var markdownEscapes = strings.NewReplacer(`\`, `\\`, "_", `\_`, "*", `\*`, "<", `\<`)

var indentedLines = regexp.MustCompile(`(?m)(^  .*\n?)+`)

// markdownOf converts a help text to Markdown. Indented lines, such as examples and tables, become code blocks so that
// they keep their indentation and line breaks.
func markdownOf(help string) string {
	var out strings.Builder
	done := 0
	for _, block := range indentedLines.FindAllStringIndex(help, -1) {
		out.WriteString(markdownEscapes.Replace(help[done:block[0]]))
		out.WriteString("\n```\n" + strings.TrimSuffix(help[block[0]:block[1]], "\n") + "\n```\n\n")
		done = block[1]
	}
	return out.String() + markdownEscapes.Replace(help[done:])
}

// escapeHelp escapes the help texts of cmd and its subcommands, because cobra's man page generator parses them as
// Markdown.
func escapeHelp(cmd *cobra.Command) {
	cmd.DisableAutoGenTag = true
	if cmd.Name() == "completion" {
		return // cobra's own texts are Markdown
	}
	cmd.Long = markdownOf(cmd.Long)
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { f.Usage = markdownEscapes.Replace(f.Usage) })
	for _, sub := range cmd.Commands() {
		escapeHelp(sub)
	}
}
