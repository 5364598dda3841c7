package tier

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/configfile"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/cmd/strandline/server"
	"strandline/internal/finding"
	"strandline/metadata/config"
	"strandline/tiering/storecheck"
)

const checkObjectMiBMax = 1024

func newTierCheck(c *client.Flags) *cobra.Command {
	src := configfile.Sources{Environ: os.Environ()}
	var objectMiB int64
	cmd := &cobra.Command{
		Use:   "check [URL]",
		Short: "Test an object store, and measure its latency and throughput",
		Long: "Test whether an object store does what the brokers need, and measure its latency and throughput.\n\n" +
			"The command reads the server's configuration (--config, environment, --set) and talks to the store,\n" +
			"not to a broker. Run it where the brokers run, with their credentials. URL defaults to remote.store.url.\n" +
			"It writes twelve objects to a new folder under the URL and deletes them, so it is safe beside a\n" +
			"running cluster. It exits with 1 if a check fails. Warnings do not change the exit code.",
		Example: "  strandline tier check gs://events/prod\n" +
			"  strandline tier check s3://events/prod --set remote.store.endpoint=http://localhost:9000",
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) > 1:
				return usage.Errorf("want one URL, as in `strandline tier check s3://BUCKET/PREFIX`; got %d arguments",
					len(args))
			case slices.ContainsFunc(server.BrokerConnectionFlags, cmd.Flags().Changed):
				return usage.Errorf(
					"tier check does not talk to a broker; name the store with its URL or with the server's --config file")
			case objectMiB < 1 || objectMiB > checkObjectMiBMax:
				return usage.Errorf("--object-mib %d: want 1 to %d", objectMiB, checkObjectMiBMax)
			case len(args) == 1:
				src.Sets = append(src.Sets, "remote.store.url="+args[0])
			}
			return server.AsExitError(tierCheck(cmd.Context(), c, src, objectMiB<<20))
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&src.Files, "config", nil, "the server's properties or YAML file; may be given several times")
	f.StringArrayVar(&src.Sets, "set", nil, "key=value; may be given several times")
	f.Int64Var(&objectMiB, "object-mib", 64,
		"size of the object that measures throughput; above the part size, it is uploaded in parts")
	client.MarkLocal(cmd)
	return cmd
}

func tierCheck(ctx context.Context, c *client.Flags, src configfile.Sources, objectBytes int64) error {
	if b, _, _, err := configfile.Parse(src); err == nil && b.Store.Attached {
		return fmt.Errorf(
			"the check writes objects, and the store under %s is never changed; `strandline tier attach` shows whether it can be read",
			config.AttachURLKey,
		)
	}
	store, err := openConfiguredStore(ctx, src, false)
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }()
	asText := c.Output != "json"
	if asText {
		fmt.Fprintf(output.Stdout, "Checking %s\n\n", store.Location())
	}
	var results []storecheck.Result
	var failed int64
	warnings := []string{}
	cfg := storecheck.Config{
		Store:            store,
		ScratchName:      "store-check-" + rand.Text(),
		LargeObjectBytes: objectBytes,
		Timeout:          c.Timeout,
	}
	storecheck.Run(ctx, cfg, func(r storecheck.Result) {
		results = append(results, r)
		if r.Outcome == storecheck.Failed {
			failed++
		}
		if r.Warning != "" {
			warnings = append(warnings, r.Warning)
		}
		if asText {
			fmt.Fprintf(output.Stdout, "%-20s%s\n", r.Check, checkResultText(r))
		}
	})
	warnings = append(warnings, finding.Texts(store.Traits().Warnings)...)
	if asText {
		for _, warning := range warnings {
			fmt.Fprintln(output.Stdout, "\nwarning:", warning)
		}
	} else {
		err = json.NewEncoder(output.Stdout).Encode(map[string]any{
			"store":    store.Location().String(),
			"checks":   results,
			"warnings": warnings,
		})
	}
	if failed > 0 {
		return fmt.Errorf("%s failed", output.Pluralize(failed, "check"))
	}
	return err
}

func checkResultText(r storecheck.Result) string {
	switch {
	case r.Error != "":
		return fmt.Sprintf("%s: %s", r.Outcome, r.Error)
	case r.MaxMs > 0:
		return fmt.Sprintf("%s   median %.1f ms, slowest %.1f ms", r.Outcome, r.MedianMs, r.MaxMs)
	case r.BytesPerSecond > 0:
		return fmt.Sprintf("%s   %s/s", r.Outcome, output.SizeText(r.BytesPerSecond))
	}
	return string(r.Outcome)
}
