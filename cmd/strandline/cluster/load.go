package cluster

import (
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	ops "strandline/admin/cluster"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
)

const loadHelp = `Show each broker's traffic and disk, and the busiest partitions.

Rates are averages over load.window.ms. They leave out moves, followers that catch up, and reads
from the object store.

  written    bytes appended, as leader or follower
  served     bytes sent to consumers and to in-sync followers
  on disk    the size of the broker's replicas, or of the partition's largest
  disk kept  how full the fullest disk is without evictable bytes; other programs' files count
  room       free and evictable bytes (uploaded segments, remote cache), less disk.reserved.bytes`

func newLoad(c *client.Flags) *cobra.Command {
	var top uint32
	cmd := &cobra.Command{
		Use:   "load",
		Short: "Show each broker's traffic and disk, and the busiest partitions",
		Long:  loadHelp,
		Args:  usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var load report.Load
			switch err := c.GetStatus(cmd.Context(), fmt.Sprint(report.LoadPath, "?top=", top), &load); {
			case errors.Is(err, client.ErrStatusUnsupported):
				return fmt.Errorf("%s measures no load: it is an older Strandline or another kind of broker", c.Bootstrap)
			case err != nil:
				return err
			case c.JSON():
				return output.PrintJSON([]report.Load{load})
			}
			return printLoad(output.Stdout, load)
		},
	}
	cmd.Flags().Uint32Var(&top, "top", 10, "how many partitions to list; 0 lists all that have traffic")
	return cmd
}

func printLoad(out io.Writer, load report.Load) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "broker\track\twritten\tserved\ton disk\tdisk kept\troom\tnote")
	for _, b := range load.Brokers {
		disk, note := "-\t-", "-"
		if b.Room >= 0 {
			disk = ops.PercentText(b.Disk) + "\t" + output.SizeText(b.Room)
		}
		if b.Partial > 0 {
			note = output.Pluralize(int64(b.Partial), "replica") + " measured for less than the window"
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\n",
			b.ID, output.OrDash(output.SafeName(b.Rack)), carriedText(b.Carried), disk, note)
	}
	for _, u := range load.Unanswered {
		fmt.Fprintf(w, "%d\t-\t-\t-\t-\t-\t-\tunknown: %s\n", u.Broker, output.SafeText(u.Error))
	}
	if len(load.Partitions) > 0 {
		fmt.Fprintln(w, "\ntopic\tpartition\tleader\treplicas\twritten\tserved\ton disk")
	}
	for _, p := range load.Partitions {
		fmt.Fprintf(w, "%s\t%d\t%d\t%s\t%s\n",
			p.Topic, p.Partition, p.Leader, output.IDList(p.Replicas), carriedText(p.Carried))
	}
	fmt.Fprintf(w, "\nRates are averages over %v.\n", time.Duration(load.WindowMs)*time.Millisecond)
	return w.Flush()
}

func carriedText(c report.Carried) string {
	return rateText(c.Written) + "\t" + rateText(c.Served) + "\t" + output.SizeText(c.Bytes)
}

func rateText(bytes int64) string { return output.SizeText(bytes) + "/s" }
