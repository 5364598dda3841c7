package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/configfile"
	"strandline/admin/datadirs"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/cmd/strandline/server"
	"strandline/internal/cluster"
	"strandline/metadata/force"
	"strandline/server/serve"
)

const forceHelp = `Make a surviving node the only voter, after half of the voters or more have lost their
metadata for good. This is the last resort: if the missing voters can be started, nothing is lost.

Run it on the stopped survivor, as the server's user and with the server's configuration
(--config, environment, --set). Any node with metadata will do, also a broker that never
voted. Leave all other survivors running, or start them; they wait for the quorum.

Without --execute it prints the plan and changes nothing. The plan ends with the next steps.
Changes of the metadata that no survivor has are lost, revoked rights included.

It refuses if a controller answers, if a majority could still form, if a node is neither
given up nor answers, if a given-up node answers with its metadata, or if another node
has later metadata. It then exits with 1, and with 3 if the node runs or has no metadata.`

type forceFlags struct {
	*client.Flags
	files, sets []string
	without     []int32
	execute     bool
}

func newForceQuorum(c *client.Flags) *cobra.Command {
	f := &forceFlags{Flags: c}
	cmd := &cobra.Command{
		Use:   "force-quorum --without IDS",
		Short: "Make a stopped survivor the only voter, after a majority is lost for good",
		Long:  forceHelp,
		Example: "  strandline cluster force-quorum --without 1,2 --config server.properties --set node.id=3\n" +
			"  strandline cluster force-quorum --without 1,2 --config server.properties --set node.id=3 --execute",
		Args: usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if slices.ContainsFunc(server.BrokerConnectionFlags, cmd.Flags().Changed) {
				return usage.Errorf(
					"force-quorum runs on the stopped node, and does not talk to a broker; name the server's --config file")
			}
			if len(f.without) == 0 {
				return usage.Errorf("want the ids of the lost nodes, as in --without 1,2")
			}
			return f.run(cmd.Context())
		},
	}
	client.MarkLocal(cmd)
	flags := cmd.Flags()
	flags.Int32SliceVar(&f.without, "without", nil, "give up these `NODES` and their metadata; comma-separated")
	flags.StringArrayVar(&f.files, "config", nil, "the server's properties or YAML file; may be given several times")
	flags.StringArrayVar(&f.sets, "set", nil, "key=value, as for the server; may be given several times")
	flags.BoolVar(&f.execute, "execute", false, "carry the plan out")
	return cmd
}

func (f *forceFlags) run(ctx context.Context) error {
	broker, _, _, err := configfile.Parse(configfile.Sources{Files: f.files, Environ: os.Environ(), Sets: f.sets})
	if err != nil {
		return server.AsExitError(&serve.ExitError{Code: serve.ExitConfig, Err: err})
	}
	broker, err = datadirs.Resolve(broker)
	if err == nil {
		err = checkNotRootOnOthersFiles(broker.MetadataLogDir)
	}
	if err != nil {
		return server.AsExitError(&serve.ExitError{Code: serve.ExitDirectory, Err: err})
	}
	var without []cluster.BrokerID
	for _, id := range f.without {
		without = append(without, cluster.BrokerID(id))
	}
	// A failing store logs its error and ends the process. All else that the parts log is in the result.
	logger := slog.New(slog.NewTextHandler(output.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	plan, err := serve.ForceQuorum(ctx, serve.Config{Broker: broker, Logger: logger}, without, f.execute)
	if plan != nil {
		// Closing may have failed after the quorum was written, and the operator still needs the next steps.
		err = errors.Join(f.print(plan), err)
	}
	return server.AsExitError(err)
}

func (f *forceFlags) print(plan *force.Plan) error {
	if f.JSON() {
		return output.PrintJSON([]*force.Plan{plan})
	}
	_, err := fmt.Fprint(output.Stdout, forcePlanText(plan))
	return err
}

// checkNotRootOnOthersFiles refuses root in another user's directory. Even a plan creates files there, which the server
// could then not open.
func checkNotRootOnOthersFiles(dir string) error {
	var stat syscall.Stat_t
	if os.Geteuid() != 0 || syscall.Stat(filepath.Join(dir, "meta.properties"), &stat) != nil || stat.Uid == 0 {
		return nil
	}
	return fmt.Errorf("the files in %s belong to user %d, whose server could not open those that root creates; "+
		"run this command as that user, as with sudo -u '#%[2]d'", dir, stat.Uid)
}
