package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/internal/chans"
	"strandline/metadata/config"
	"strandline/server/admin"
)

const (
	defaultAdmin       = "http://127.0.0.1:9644"
	healthPollInterval = 200 * time.Millisecond
)

func newHealthCommand() *cobra.Command {
	var address string
	var c client.Flags
	var wait bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check that the node on this machine is ready",
		Args:  usage.ExactArgs(0, "no argument"),
		Long: "Ask one node's /readyz, and exit with 0 if it is ready or with 1 and the reasons.\n" +
			"A restarted broker is ready once its replicas are in sync again.\n" +
			"The default address uses https if the client settings use TLS.\n" +
			"For partitions without a leader, use `strandline cluster status --check`.",
		Example: "  systemctl restart strandline && strandline health --wait --timeout 10m",
		RunE: func(cmd *cobra.Command, _ []string) error {
			tls, err := c.LoadSecurity(cmd)
			if err != nil {
				return err
			}
			byDefault := client.FlagOrEnv(cmd, "admin", client.AdminEnv, &address) == client.FromDefault
			if byDefault && tls {
				address = strings.Replace(address, "http:", "https:", 1)
			}
			if byDefault && os.Getenv(client.BootstrapEnv) != "" {
				cmd.PrintErrf("strandline: asking the node at %s; health ignores %s, and --admin names another node\n",
					address, client.BootstrapEnv)
			}
			if !client.IsAdminURL(address) {
				return usage.Errorf(
					"admin listener %s: want http://host:port or https://host:port",
					output.ShellQuote(config.RedactURL(address)),
				)
			}
			address = strings.TrimSuffix(address, "/readyz")
			if timeout <= 0 {
				return usage.Errorf("--timeout %s: want a time above zero, as in 30s", timeout)
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			state, err := awaitReady(ctx, &c, address, wait)
			if err != nil {
				return &client.ExplainedError{Err: err}
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "ready (tier %s)\n", state.Tier)
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&address, "admin", defaultAdmin, "URL of the node's admin listener; overrides "+client.AdminEnv)
	c.AddCommandConfig(cmd)
	f.BoolVar(&wait, "wait", false, "keep asking until the node is ready")
	usage.DurationVar(f, &timeout, "timeout", 30*time.Second, "fail after this long")
	return cmd
}

// awaitReady checks a node's readiness once or, with wait, until it is ready or ctx ends. The error has the last
// reason.
func awaitReady(ctx context.Context, c *client.Flags, address string, retryUntilReady bool) (admin.Readiness, error) {
	var last error
	for {
		state, err := fetchReadiness(ctx, c, address)
		switch {
		case err == nil || !retryUntilReady || errors.As(err, new(*client.ExplainedError)):
			return state, err
		case ctx.Err() != nil:
			return state, cmp.Or(last, err)
		}
		last = err
		chans.Sleep(ctx, healthPollInterval)
	}
}

func fetchReadiness(ctx context.Context, c *client.Flags, address string) (state admin.Readiness, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(address, "/")+"/readyz", nil)
	if err != nil {
		return state, err
	}
	resp, err := c.DoAdminRequest(req)
	if errors.As(err, new(*client.ExplainedError)) {
		return state, err
	}
	if err != nil {
		return state, fmt.Errorf("no admin listener answers at %s; if it has another address, %s: %w",
			config.RedactURL(address), client.AdminURLHint, err)
	}
	defer resp.Body.Close()
	switch {
	case json.NewDecoder(io.LimitReader(resp.Body, 16<<20)).Decode(&state) != nil || state.Tier == "":
		return state, fmt.Errorf("%s is not a node's admin listener (%s); %s", address, resp.Status, client.AdminURLHint)
	case !state.Ready:
		return state, fmt.Errorf("not ready: %s", strings.Join(state.Reasons, "; "))
	}
	return state, nil
}
