package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sort"
	"syscall"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/configfile"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/internal/background"
	"strandline/metadata/config"
	"strandline/server/httpauth"
	"strandline/server/serve"
	"strandline/tiering/recovery"
)

// BrokerConnectionFlags are refused by the commands that take a server's configuration, and talk to no broker.
var BrokerConnectionFlags = []string{"bootstrap-server", "admin", "command-config"}

// Command returns `strandline server`. The console argument builds the web console pages that the server serves.
func Command(version, commit string, console func() *httpauth.Pages) *cobra.Command {
	var files, sets []string
	var checkConfig, dev bool
	var dataDir, awaited string
	var attach attachFlags
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run a broker",
		Long: "Run a broker in the foreground until SIGTERM, SIGINT or SIGHUP.\n\n" +
			"Keys come from --set, else the environment (STRANDLINE_ and the key in upper case with _ for .),\n" +
			"else the last --config file that has them, else their default.\n\n" +
			"Files may be UTF-8, Latin-1, or UTF-16 with a byte order mark, with any line ends. Keys ignore letter\n" +
			"case. YAML text stays as typed (0012345), and every document of a file is read. Neither ~ nor\n" +
			"variables are expanded.\n\n" +
			"--dev runs a broker for development and tests: on localhost, with the console, the schema registry,\n" +
			"a directory as its tier, no rebalance delay and no backup. Every other source overrides these\n" +
			"defaults. KAFKA_* and KAFKA_CFG_* variables then set keys too, below STRANDLINE_*, and\n" +
			"KAFKA_LOG_DIRS stands for --data-dir. With " + allAddressesEnv + "=true, which the image\n" +
			"sets, it listens on all addresses, and a container set up for Kafka keeps its data where Kafka would.\n\n" +
			"With --dev, KAFKA_CREATE_TOPICS lists topics as name:partitions:replicas[:policy], separated by commas\n" +
			"or by KAFKA_CREATE_TOPICS_SEPARATOR. Missing ones are created with one replica before the broker is ready.\n\n" +
			"--attach sets remote.attach.url in place of that tier, and does what `tier attach --execute` does\n" +
			"before the broker is ready. It only gets and lists objects. A later start with the same flags and\n" +
			"--data-dir keeps the topics. Without --writable, it adds those that the source has gained.",
		Example: "  strandline server --dev\n" +
			"  strandline server --dev --attach s3://events/prod --topic orders --as-of 2026-12-30T09:00:00Z\n" +
			"  strandline server --config server.properties --set log.level=debug",
		Args: usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			src := configfile.Sources{Files: files, Environ: os.Environ(), Sets: sets}
			if cmd.Flags().Changed("data-dir") && (!dev || dataDir == "") {
				return usage.Errorf(
					"--data-dir takes a folder and goes with --dev; otherwise set log.dirs, metadata.log.dir and remote.cache.dir",
				)
			}
			attachment, err := attach.parse(cmd, dev)
			if err != nil {
				return err
			}
			if attachment != nil {
				src.Sets = append(src.Sets, config.AttachURLKey+"="+attach.url)
			}
			if dev {
				dir := cmp.Or(dataDir, configfile.KafkaDataDir(src.Environ), containerDataDir(src))
				if src.Dev, err = devLayer(dir); err != nil {
					return err
				}
			}
			if awaited != "" {
				src.Files = append(src.Files, awaited)
			}
			if checkConfig {
				return AsExitError(printConfig(cmd.Context(), src, attachment != nil))
			}
			return AsExitError(runServer(cmd.Context(), src, awaited, version, commit, console(), attachment))
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&files, "config", nil, "properties or YAML file; may be given several times, the last one wins")
	f.StringArrayVar(&sets, "set", nil, "key=value; may be given several times")
	f.BoolVar(&checkConfig, "check-config", false,
		"print every effective key with its value and source, and end; it reads no data, which can still refuse a start")
	f.BoolVar(&dev, "dev", false, "use the defaults for development and tests; the data is temporary without --data-dir")
	f.StringVar(&dataDir, "data-dir", "", "`FOLDER` in which --dev keeps its data")
	f.StringVar(&awaited, "await-config", "",
		"wait until `FILE` exists and its last line is \""+configfile.EndLine+"\", then read it as the last --config")
	attach.addTo(cmd)
	return cmd
}

// AsExitError turns a server's error into a usage.ExitError with the same exit code.
func AsExitError(err error) error {
	var e *serve.ExitError
	switch {
	case err == nil:
		return nil
	case !errors.As(err, &e):
		return &client.ExplainedError{Err: withFullDiskRemedy(err)}
	case e.Code == serve.ExitDirectory && (errors.Is(err, syscall.EROFS) || errors.Is(err, os.ErrPermission)):
		return &usage.ExitError{
			Code: e.Code,
			Err: &client.ExplainedError{
				Err: fmt.Errorf("%w; user %d must be able to write there: check the directory's owner, "+
					"a container's volumes, or the systemd unit's ReadWritePaths", e.Err, os.Geteuid()),
			},
		}
	case e.Code == serve.ExitListen:
		return &usage.ExitError{
			Code: e.Code,
			Err: &client.ExplainedError{
				Err: fmt.Errorf(
					"%w; stop what holds the address, or name another (listeners, admin.listeners; port 0 is any free port)",
					e.Err),
			},
		}
	}
	return &usage.ExitError{Code: e.Code, Err: &client.ExplainedError{Err: withFullDiskRemedy(e.Err)}}
}

// withFullDiskRemedy adds the remedy to an error that a full disk has caused.
func withFullDiskRemedy(err error) error {
	const remove = "or remove other files from it, and start again; " +
		"you can remove the files in remote.cache.dir, and in a partition's folder *.deleted " +
		"and old *.snapshot files other than the first and the last"
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("%w; the volume has no free space or inodes (see df -h and df -i): grow it %s", err, remove)
	case errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w; raise the volume's quota of bytes or files %s", err, remove)
	}
	return err
}

// runServer serves until ctx ends or SIGHUP arrives. A closing terminal can send SIGHUP twice, so it never cuts a stop
// short. It first waits for the file awaited, if that is not "".
func runServer(
	ctx context.Context,
	src configfile.Sources,
	awaited, version, commit string,
	console *httpauth.Pages,
	attach *recovery.Request,
) error {
	if !signal.Ignored(syscall.SIGHUP) { // a handler would undo nohup
		hungUp, stop := signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
		ctx = hungUp
	}
	if awaited != "" {
		err := configfile.Await(ctx, awaited, func(reason string) {
			fmt.Fprintf(output.Stderr, "strandline: waiting for %s: %s\n", awaited, reason)
		})
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return &serve.ExitError{Code: serve.ExitConfig, Err: fmt.Errorf("--await-config %s: %w", awaited, err)}
		}
	}
	if src.Dev != nil && src.Dev.Temporary {
		if err := makeTemporaryData(src.Dev.Dir); err != nil {
			return err
		}
		defer RemoveTemporaryData()
	}
	background.Enable()
	go background.TrimMemory(ctx.Done())
	return serve.Run(src, serve.Process{
		Command:  os.Args[0],
		Version:  version,
		Commit:   commit,
		Stdout:   os.Stdout,
		Stderr:   os.Stderr,
		Stop:     ctx.Done(),
		Console:  console,
		Attach:   attach,
		Profiles: profiles(),
	})
}

func printConfig(ctx context.Context, src configfile.Sources, attach bool) error {
	effective, warnings, err := configfile.EffectiveConfig(src)
	if err != nil {
		return &serve.ExitError{Code: serve.ExitConfig, Err: err}
	}
	for _, warning := range warnings {
		fmt.Fprintln(output.Stderr, "strandline: warning:", warning.Text)
	}
	broker, _, _, _ := configfile.Parse(src) // cannot fail: EffectiveConfig has already parsed src
	obstacles, err := serve.Check(ctx, broker, attach)
	for _, obstacle := range obstacles {
		fmt.Fprintln(output.Stderr, "strandline: warning: a start would fail now:", obstacle)
	}
	if err != nil {
		return &serve.ExitError{Code: serve.ExitConfig, Err: err}
	}
	sort.Slice(effective, func(i, j int) bool { return effective[i].Key < effective[j].Key })
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	for _, e := range effective {
		fmt.Fprintf(w, "%s\t= %s\t(%s)\n", e.Key, e.Value, e.Source)
	}
	return w.Flush()
}
