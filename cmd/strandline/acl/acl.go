package acl

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	ops "strandline/admin/acl"
	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/metadata/access"
)

const aclHelp = `List, grant and revoke rights.

An ACL allows or denies one principal one operation on a topic, a group, a
transactional id or the cluster. A deny beats every allow. The brokers need
authorizer.class.name.

  strandline acl grant --principal alice --producer --topic orders
  strandline acl grant --principal bob --consumer --topic orders --group billing
  strandline acl list --topic orders
  strandline acl revoke --principal bob --all`

// Command returns `strandline acl` with its subcommands.
func Command(c *client.Flags) *cobra.Command {
	cmd := usage.AsCommandGroup(&cobra.Command{Use: "acl", Short: "List, grant and revoke rights", Long: aclHelp})
	c.AddTo(cmd)
	cmd.AddCommand(newListCommand(c), newGrantCommand(c), newRevokeCommand(c), newImportCommand(c), newExplainCommand(c),
		newSuggestCommand(c))
	return cmd
}

// principalOf adds the prefix "User:" to a bare user name.
func principalOf(name string) string {
	if strings.Contains(name, ":") {
		return name
	}
	return "User:" + name
}

// printACLs prints ACLs as a table or as JSON. If verb is set, a summary such as "granted 3 ACLs" precedes the table.
func printACLs(c *client.Flags, verb string, acls []access.ACL) error {
	rows := ops.RowsOf(acls)
	if c.JSON() {
		return output.PrintJSON(rows)
	}
	if verb != "" {
		fmt.Fprintf(output.Stdout, "%s %s\n", verb, output.Pluralize(int64(len(rows)), "ACL"))
	}
	w := tabwriter.NewWriter(output.Verbatim, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "principal\tpermission\toperation\tresource\tname\tpattern\thost")
	for _, r := range rows {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			output.SafeName(r.Principal), r.Permission, r.Operation, r.Resource, output.SafeName(r.Name), r.Pattern,
			output.SafeName(r.Host))
	}
	return w.Flush()
}
