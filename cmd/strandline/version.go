package main

import (
	"encoding/json"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"strandline/admin/output"
	"strandline/admin/release"
	"strandline/admin/usage"
	"strandline/server/serve"
)

// version and commit identify the build. make sets them with linker flags, and init fills in what it leaves empty.
var version, commit string

func init() { version, commit = release.Identify(version, commit) }

func versionText() string {
	return fmt.Sprintf("%s (commit %s, %s)", version, commit, runtime.Version())
}

func newVersionCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version and the formats that this binary reads and writes",
		Args:  usage.ExactArgs(0, "no argument"),
		RunE: func(*cobra.Command, []string) error {
			switch form {
			case "text":
				_, err := fmt.Fprintln(output.Stdout, "strandline", versionText())
				return err
			case "json":
				return json.NewEncoder(output.Stdout).Encode(map[string]any{
					"version": version,
					"commit":  commit,
					"go":      runtime.Version(),
					"formats": serve.Formats(),
				})
			}
			return usage.Errorf("-o %s: want text or json", form)
		},
	}
	cmd.Flags().StringVarP(&form, "output", "o", "text", "text or json")
	return cmd
}
