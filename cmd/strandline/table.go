package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
)

// tableProgram is the binary behind `strandline table`. It is separate because the Iceberg libraries would slow every
// startup.
const tableProgram = "strandline-table"

func newTableCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "table run|status TOPIC...",
		Short: "Copy topics into Apache Iceberg tables, which DuckDB, Spark or Trino query",
		Long: `Copy topics into Apache Iceberg tables, which DuckDB, Spark or Trino query.

This command runs the program ` + tableProgram + `, from beside strandline or from the PATH.
The packages include it, and make build-table builds it. With it, table run --help and
table status --help list the flags.`,
		Example: `  strandline table run orders clicks --warehouse s3://lake/tables
  strandline table status orders --warehouse s3://lake/tables`,
		DisableFlagParsing: true,
		ValidArgs:          []string{"run", "status"},
		RunE: func(cmd *cobra.Command, args []string) error {
			path, found := findTableProgram()
			switch {
			case found:
				// Exec replaces this process, so the table program receives signals and sets the exit code directly.
				return fmt.Errorf("run %s: %w", path, syscall.Exec(path, append([]string{path}, args...), os.Environ()))
			case len(args) == 0 || slices.Contains(args, "--help") || slices.Contains(args, "-h"):
				return cmd.Help()
			}
			return errors.New("tables need the program " + tableProgram +
				", which is neither beside strandline nor on the PATH; build it with `make build-table`, or install a package of a release")
		},
	}
}

func findTableProgram() (string, bool) {
	if self, err := os.Executable(); err == nil {
		self, _ = filepath.EvalSymlinks(self)
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), tableProgram)); err == nil {
			return path, true
		}
	}
	path, err := exec.LookPath(tableProgram)
	return path, err == nil
}
