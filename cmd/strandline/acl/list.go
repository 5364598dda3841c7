package acl

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/usage"
	"strandline/metadata/access"
)

const listHelp = `List ACLs.

With a resource, the list has every ACL that applies to it: literal, wildcard and
prefixed. With a principal, it also has the ACLs of User:*.`

func newList(c *client.Flags) *cobra.Command {
	var s selection
	cmd := &cobra.Command{
		Use: "list", Short: "List ACLs", Long: listHelp, Args: usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var found []access.ACL
			err := c.WithConn(cmd.Context(), func(ctx context.Context, conn *client.Connection) error {
				found = nil
				for _, f := range s.listFilters() {
					some, err := describe(ctx, conn, f)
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

// List returns all ACLs.
func List(ctx context.Context, c *client.Flags) (rows []Row, err error) {
	err = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		found, err := describe(ctx, conn, everything)
		rows = rowsOf(found)
		return err
	})
	return rows, err
}

func (s *selection) listFilters() (filters []access.Filter) {
	var ofResources []access.Filter
	for _, r := range s.resources() {
		f := everything
		f.Resource, f.Pattern, f.Name, f.AnyName = r.Resource, access.Match, r.Name, false
		ofResources = append(ofResources, f)
	}
	if ofResources == nil {
		ofResources = []access.Filter{everything}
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

func describe(ctx context.Context, conn *client.Connection, filter access.Filter) (found []access.ACL, _ error) {
	f := wireFilter(filter)
	req := kmsg.DescribeACLsRequest{
		ResourceType: f.ResourceType, ResourceName: f.ResourceName, ResourcePatternType: f.ResourcePatternType,
		Principal: f.Principal, Host: f.Host, Operation: f.Operation, PermissionType: f.PermissionType,
	}
	resp, err := req.RequestWith(ctx, conn)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			found = append(found, access.ACL{
				Resource: access.ResourceType(r.ResourceType), Pattern: access.PatternType(r.ResourcePatternType), Name: r.ResourceName,
				Principal: a.Principal, Host: a.Host, Operation: access.Operation(a.Operation), Permission: access.Permission(a.PermissionType),
			})
		}
	}
	return found, client.Answered(resp.ErrorCode, resp.ErrorMessage)
}
