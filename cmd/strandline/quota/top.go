package quota

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
)

const topHelp = `Show the clients that did the most in about the last minute, with or without quotas.

The numbers are sums over all brokers. Rates are averages over that minute, or since a
new client's first request. TIME is in the unit of request_percentage. THROTTLED counts
the delays that quotas imposed.`

func newTopCommand(c *client.Flags) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show which clients send and fetch the most",
		Long:  topHelp,
		Args:  usage.ExactArgs(0, "no argument"),
	}
	measures := slices.Sorted(maps.Keys(report.ClientMeasures))
	by := cmd.Flags().String("by", "produced", "rank by this `measure` ("+strings.Join(measures, ", ")+")")
	limit := cmd.Flags().Int("limit", 20, "show this many clients at most")
	usage.SetFlagCompletions(cmd, "by", measures...)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !slices.Contains(measures, *by) {
			return usage.Errorf("--by must be one of %s", strings.Join(measures, ", "))
		}
		if *limit < 1 {
			return usage.Errorf("--limit must be at least 1")
		}
		return printTopClients(cmd.Context(), c, *by, *limit)
	}
	return cmd
}

func printTopClients(ctx context.Context, c *client.Flags, rankBy string, limit int) error {
	var response report.Clients
	if err := c.GetJSON(ctx, report.ClientsPath, &response); err != nil {
		return err
	}
	for _, u := range response.Unanswered {
		c.Notef("warning: broker %d did not answer, so its clients are not included: %s", u.Broker, u.Error)
	}
	report.RankClients(response.Clients, rankBy)
	clients := response.Clients[:min(len(response.Clients), limit)]
	if c.JSON() {
		return output.PrintJSON(clients)
	}
	w := tabwriter.NewWriter(output.Verbatim, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "USER\tCLIENT ID\tPRODUCED\tFETCHED\tREQUESTS\tTIME\tTHROTTLED\tCONNECTIONS")
	for _, u := range clients {
		perSecond := func(n int64) float64 { return float64(n) * 1000 / float64(max(u.PeriodMs, 1)) }
		bytes := func(n int64) string {
			if n == 0 {
				return "-"
			}
			return fmt.Sprintf("%s (%s/s)", output.SizeText(n), output.SizeText(int64(perSecond(n))))
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%.1f/s\t%.2f%%\t%d\t%d\n", output.SafeName(u.User),
			output.OrDash(output.SafeName(u.ClientID)),
			bytes(u.ProducedBytes), bytes(u.FetchedBytes), perSecond(u.Requests), perSecond(u.RequestMicros)/1e4, u.Throttled,
			u.Connections)
	}
	return w.Flush()
}
