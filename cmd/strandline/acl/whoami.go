package acl

import (
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/broker/security/membership"
)

// Whoami returns `strandline whoami`.
func Whoami(c *client.Flags) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "whoami",
		Short: "Print your principal as the broker sees it",
		Args:  usage.ExactArgs(0, "no argument"),
		Long:  "Print your principal, address and groups as the broker sees them. ACLs must name these.\n\nThe command needs no right.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var me report.Whoami
			if err := c.GetStatus(cmd.Context(), report.WhoamiPath, &me); err != nil {
				return err
			}
			if c.JSON() {
				return output.PrintJSON([]report.Whoami{me})
			}
			w := tabwriter.NewWriter(output.Verbatim, 0, 4, 2, ' ', 0)
			fmt.Fprintf(w, "principal\t%s\nhost\t%s\nlistener\t%s\nsuper user\t%t\nACLs\t%s\n",
				output.SafeName(me.Principal), me.Host, me.Listener, me.SuperUser, me.ACLs)
			for _, group := range me.Groups {
				fmt.Fprintf(w, "member of\t%s\n", output.SafeName(membership.PrincipalPrefix+group))
			}
			if me.ReadsGroups && len(me.Groups) == 0 {
				fmt.Fprint(w, "member of\tno group\n")
			}
			return w.Flush()
		},
	}
	c.AddTo(cmd)
	return cmd
}
