package acl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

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

// Command returns the family's root.
func Command(c *client.Flags) *cobra.Command {
	cmd := usage.ParentOf(&cobra.Command{Use: "acl", Short: "List, grant and revoke rights", Long: aclHelp})
	c.AddTo(cmd)
	cmd.AddCommand(newList(c), newGrant(c), newRevoke(c), newImport(c), newExplain(c), newSuggest(c))
	return cmd
}

// principalOf completes a bare user name.
func principalOf(name string) string {
	if strings.Contains(name, ":") {
		return name
	}
	return "User:" + name
}

// everything is the filter that matches every ACL.
var everything = access.Filter{
	ACL:     access.ACL{Resource: access.AnyResource, Pattern: access.AnyPattern, Operation: access.AnyOperation, Permission: access.AnyPermission},
	AnyName: true, AnyPrincipal: true, AnyHost: true,
}

func wireFilter(f access.Filter) kmsg.DeleteACLsRequestFilter {
	text := func(s string, open bool) *string {
		if open {
			return nil
		}
		return &s
	}
	return kmsg.DeleteACLsRequestFilter{
		ResourceType: kmsg.ACLResourceType(f.Resource), ResourcePatternType: kmsg.ACLResourcePatternType(f.Pattern),
		ResourceName: text(f.Name, f.AnyName), Principal: text(f.Principal, f.AnyPrincipal), Host: text(f.Host, f.AnyHost),
		Operation: kmsg.ACLOperation(f.Operation), PermissionType: kmsg.ACLPermissionType(f.Permission),
	}
}

// Row is one ACL in the output.
type Row struct {
	Principal  string `json:"principal"`
	Permission string `json:"permission"`
	Operation  string `json:"operation"`
	Resource   string `json:"resourceType"`
	Name       string `json:"name"`
	Pattern    string `json:"patternType"`
	Host       string `json:"host"`
}

// sorted orders ACLs by principal and resource, and drops duplicates.
func sorted(acls []access.ACL) []access.ACL {
	return slices.Compact(slices.SortedFunc(slices.Values(acls), func(a, b access.ACL) int {
		return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.Pattern, b.Pattern), cmp.Compare(a.Permission, b.Permission), cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Host, b.Host))
	}))
}

func rowsOf(acls []access.ACL) (rows []Row) {
	for _, a := range sorted(acls) {
		rows = append(rows, *rowOf(&a))
	}
	return rows
}

// printACLs prints a table or JSON. A verb, if given, is reported with the count.
func printACLs(c *client.Flags, verb string, acls []access.ACL) error {
	rows := rowsOf(acls)
	if c.JSON() {
		return output.PrintJSON(rows)
	}
	if verb != "" {
		fmt.Fprintf(output.Stdout, "%s %s\n", verb, output.Counted(int64(len(rows)), "ACL"))
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "principal\tpermission\toperation\tresource\tname\tpattern\thost")
	for _, r := range rows {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			output.Shown(r.Principal), r.Permission, r.Operation, r.Resource, output.Shown(r.Name), r.Pattern, output.Shown(r.Host))
	}
	return w.Flush()
}

func rowOf(a *access.ACL) *Row {
	if a == nil {
		return nil
	}
	return &Row{a.Principal, a.Permission.String(), a.Operation.String(), a.Resource.String(), a.Name, a.Pattern.String(), a.Host}
}
