package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/broker/api"
	"strandline/metadata/config"
	"strandline/server/status/metrics"
)

// docsPage is a reference page that is generated from the code.
type docsPage struct {
	name, file string
	text       func() (string, error)
}

// docsPages lists the generated pages. make docs writes them, and a test checks that
// they are current.
func docsPages() []docsPage {
	return []docsPage{
		{"apis", "docs/apis.md", func() (string, error) { return api.ReferenceMarkdown(), nil }},
		{"commands", "docs/commands.md", func() (string, error) { return commandReference(), nil }},
		{"config", "docs/configuration.md", func() (string, error) { return config.Reference(), nil }},
		{"metrics", "docs/metrics.md", metrics.ReferenceMarkdown},
	}
}

// commandReference returns docs/commands.md up to the table commands, which strandline-table appends.
func commandReference() string {
	root := newRootCommand()
	var b strings.Builder
	b.WriteString("# Commands\n\n`make docs` generates this page from each command's `--help`. " +
		"A subcommand also takes the flags of its parent. [The command line](cli.md) has recipes.\n")
	b.WriteString(usage.ReferenceIndex(root) + "\n```text\n" + root.Long + "\n```\n")
	for _, cmd := range root.Commands() {
		if cmd.IsAvailableCommand() && cmd.Name() != "table" {
			b.WriteString(usage.Reference(cmd))
		}
	}
	return b.String()
}

func newDocsCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "docs", Short: "Print generated reference pages", Hidden: true}
	for _, p := range docsPages() {
		cmd.AddCommand(&cobra.Command{
			Use:   p.name,
			Short: p.file,
			Args:  usage.ExactArgs(0, "no argument"),
			RunE: func(*cobra.Command, []string) error {
				text, err := p.text()
				if err == nil {
					_, err = fmt.Fprint(output.Stdout, text)
				}
				return err
			},
		})
	}
	cmd.AddCommand(newManCommand())
	return cmd
}
