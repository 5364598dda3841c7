// Command strandline-table copies topics into Apache Iceberg tables. `strandline table` runs it.
//
// It is a module of its own, so that the broker does not link Iceberg and Arrow. This package has
// the command line and wires the parts. Package rules has the invariants.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/release"
	"strandline/admin/usage"
	"strandline/server/crash"
	"strandline/tiering/objstore"
)

// version and commit identify the build. make sets them with linker flags, and init fills in what it leaves empty.
var version, commit string

func init() { version, commit = release.Identify(version, commit) }

func main() {
	crash.AbortOnCrash()
	// A second signal ends the process at once.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	root := newRootCommand()
	root.SetArgs(append([]string{"table"}, os.Args[1:]...))
	if len(os.Args) > 1 && (os.Args[1] == "table" || os.Args[1] == cobra.ShellCompRequestCmd) {
		root.SetArgs(os.Args[1:])
	}
	err := root.ExecuteContext(ctx)
	if err == nil {
		return
	}
	if err.Error() != "" {
		fmt.Fprintln(output.Stderr, "strandline:", explainError(err))
	}
	if e, ok := errors.AsType[*usage.ExitError](err); ok {
		os.Exit(e.Code)
	}
	os.Exit(usage.ExitFailed)
}

// explainError formats an error, naming --warehouse where a store's error names the server's config key.
func explainError(err error) string {
	if e, ok := errors.AsType[*objstore.Error](err); ok &&
		(errors.Is(e, objstore.ErrNoBucket) || errors.Is(e, objstore.ErrInvalidKey)) {
		own := *e
		own.Remedy = "create the bucket or directory, or correct --warehouse"
		return own.Error()
	}
	return client.ExplainError(err)
}

const tableHelp = `Copy topics into Apache Iceberg tables, which DuckDB, Spark or Trino query.

A table is the folder WAREHOUSE/NAMESPACE/TABLE, with metadata/ and the Parquet
files (zstd) under data/. On Azure, it names its files with abfss:// URLs.
A REST catalog chooses the location itself, unless --warehouse is given too.
A dot in --namespace separates its levels.

The file of --catalog takes these keys:

  uri         the catalog's URL
  warehouse   the catalog's name for a warehouse, if it has several
  token       a bearer token
  credential  ID:SECRET for OAuth2, with oauth2-server-uri and scope if needed
  rest.sigv4-enabled, rest.signing-region, rest.signing-name
              AWS Signature Version 4
  s3.endpoint, s3.region, s3.path-style-access, s3.access-key-id,
  s3.secret-access-key
              other names for the store settings`

// newRootCommand puts the commands below `strandline table`, which is how people call them.
func newRootCommand() *cobra.Command {
	table := usage.AsCommandGroup(&cobra.Command{
		Use:     "table",
		Short:   "Copy topics into Apache Iceberg tables, which DuckDB, Spark or Trino query",
		Long:    tableHelp,
		Version: fmt.Sprintf("%s (commit %s)", version, commit),
		Example: `  strandline table run orders clicks --warehouse s3://lake/tables
  strandline table status orders --warehouse s3://lake/tables`,
	})
	table.SetVersionTemplate("strandline-table {{.Version}}\n")
	c, where := &client.Flags{Version: version}, new(warehouseFlags)
	c.AddTo(table)
	where.addTo(table)
	table.AddCommand(newRunCommand(c, where), newStatusCommand(c, where), newDocsCommand())
	root := &cobra.Command{Use: "strandline", SilenceUsage: true, SilenceErrors: true}
	root.SetErr(output.Stderr)
	root.SetFlagErrorFunc(usage.ExplainFlagError)
	root.AddCommand(table)
	usage.MakeFlagsStrict(root)
	return root
}

func newDocsCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "docs",
		Short:  "Print the last part of docs/commands.md",
		Hidden: true,
		Args:   usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprint(output.Stdout, usage.Reference(cmd.Parent()))
			return err
		},
	}
}

// topicArgs requires at least one topic argument, and rejects duplicates.
func topicArgs(cmd *cobra.Command, topics []string) error {
	if len(topics) == 0 {
		return usage.Errorf("`%s` needs the name of a topic", cmd.CommandPath())
	}
	for i, topic := range topics {
		if !topicNameRegexp.MatchString(topic) || topic == "." || topic == ".." {
			return usage.Errorf(
				"%s cannot have a table; want a topic's name of at most %d characters, and a blank between two names",
				output.SafeName(topic), objstore.MaxKeyComponentBytes)
		}
		if slices.Contains(topics[:i], topic) {
			return usage.Errorf("the topic %s is given twice", topic)
		}
	}
	return nil
}

var topicNameRegexp = regexp.MustCompile(fmt.Sprintf(`^[a-zA-Z0-9._-]{1,%d}$`, objstore.MaxKeyComponentBytes))
