package acl

import (
	"context"

	"github.com/spf13/cobra"

	ops "strandline/admin/acl"
	"strandline/admin/client"
	"strandline/admin/usage"
	"strandline/metadata/access"
)

const listHelp = `List ACLs.

With a resource, the list has every ACL that applies to it: literal, wildcard and
prefixed. With a principal, it also has the ACLs of User:*.`

func newListCommand(c *client.Flags) *cobra.Command {
	var s selectionFlags
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List ACLs",
		Long:  listHelp,
		Args:  usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var found []access.ACL
			err := c.WithConn(cmd.Context(), func(ctx context.Context, conn *client.Connection) error {
				found = nil
				for _, f := range s.listFilters() {
					some, err := ops.Describe(ctx, conn, f)
					if err != nil {
						return err
					}
					found = append(found, some...)
				}
				return nil
			})
			if err != nil {
				return err
			}
			return printACLs(c, "", found)
		},
	}
	s.addTo(cmd.Flags())
	return cmd
}

func (s *selectionFlags) listFilters() (filters []access.Filter) {
	var ofResources []access.Filter
	for _, r := range s.resources() {
		f := ops.MatchAll
		f.Resource = r.Resource
		f.Pattern = access.Match
		f.Name = r.Name
		f.AnyName = false
		ofResources = append(ofResources, f)
	}
	if ofResources == nil {
		ofResources = []access.Filter{ops.MatchAll}
	}
	if s.principals == nil {
		return ofResources
	}
	for _, p := range append([]string{access.Wildcard}, s.principals...) {
		for _, f := range ofResources {
			f.Principal, f.AnyPrincipal = principalOf(p), false
			filters = append(filters, f)
		}
	}
	return filters
}
