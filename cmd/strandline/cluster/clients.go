package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	ops "strandline/admin/cluster"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
)

const clientsHelp = `Show who is connected to the brokers, the busiest first.

A row sums the connections that share an address, a user, a client id and a library, over all
brokers. Rates are averages over about the last minute, or since a new client connected. IN is
what the brokers received, and OUT what they sent. A client that left within that minute has
0 connections. Replication is not included.

Clients choose their client id, library and version themselves. A connection keeps its first
client id, and long names are cut. A library that is older than Kafka 2.4 does not give its name.
A connection that has yet to log in has no user.

Under ACLs, this needs DescribeConfigs on the cluster.`

const clientsExample = `  strandline cluster clients --by connections
  strandline cluster clients --limit 0 | grep librdkafka`

func newClients(c *client.Flags) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "clients",
		Short:   "Show who is connected, with which library, and how busy each client is",
		Long:    clientsHelp,
		Example: clientsExample,
		Args:    usage.ExactArgs(0, "no argument"),
	}
	measures := slices.Sorted(maps.Keys(report.ConnectedClientMeasures))
	by := cmd.Flags().String("by", "bytes", "rank by this `measure` ("+strings.Join(measures, ", ")+")")
	limit := cmd.Flags().Int("limit", 50, "show this many clients at most; 0 shows all")
	usage.SetFlagCompletions(cmd, "by", measures...)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !slices.Contains(measures, *by) {
			return usage.Errorf("--by must be one of %s", strings.Join(measures, ", "))
		}
		if *limit < 0 {
			return usage.Errorf("--limit must be at least 0")
		}
		return showClients(cmd.Context(), c, *by, *limit)
	}
	return cmd
}

func showClients(ctx context.Context, c *client.Flags, rankBy string, limit int) error {
	get := c.GetStatus
	if c.Admin != "" {
		get = c.GetFromAdmin
	}
	var list report.ConnectedClients
	switch err := get(ctx, report.ConnectedClientsPath, &list); {
	case errors.Is(err, client.ErrStatusUnsupported):
		return fmt.Errorf("%s does not list its clients: it is no Strandline broker", c.Bootstrap)
	case err != nil:
		return err
	}
	for _, text := range ops.MissingClientsTexts(list) {
		c.Notef("warning: %s", text)
	}
	report.RankConnectedClients(list.Clients, rankBy)
	if limit > 0 && len(list.Clients) > limit {
		c.Notef("showing %d of %d clients; --limit 0 shows all", limit, len(list.Clients))
		list.Clients = list.Clients[:limit]
	}
	if c.JSON() {
		return output.PrintJSON(list.Clients)
	}
	return printClients(list)
}

func printClients(list report.ConnectedClients) error {
	size := func(bytes float64) string { return output.SizeText(int64(math.Round(bytes))) }
	w := tabwriter.NewWriter(output.Verbatim, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ADDRESS\tUSER\tCLIENT ID\tLIBRARY\tVERSION\tCONNECTIONS\tREQUESTS\tIN\tOUT")
	for _, c := range list.Clients {
		for _, name := range []string{c.Address, c.User, shortClientID(c.ClientID), c.Library, c.Version} {
			fmt.Fprintf(w, "%s\t", output.OrDash(output.SafeName(name)))
		}
		fmt.Fprintf(w, "%d\t%.1f/s\t%s/s\t%s/s\n",
			c.Connections, c.RequestsPerSecond, size(c.BytesInPerSecond), size(c.BytesOutPerSecond))
	}
	if text := ops.MostConnectionsText(list); text != "" {
		fmt.Fprintf(w, "\n%s\n", text)
	}
	return w.Flush()
}

// clientIDRunesMax bounds the width of the column of client ids.
const clientIDRunesMax = 48

// shortClientID cuts the middle out of a long id. The ids of one application often differ only at the end.
func shortClientID(id string) string {
	runes := []rune(id)
	if len(runes) <= clientIDRunesMax {
		return id
	}
	const half = clientIDRunesMax / 2
	return string(runes[:half-1]) + "…" + string(runes[len(runes)-half:])
}
