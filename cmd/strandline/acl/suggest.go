package acl

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	ops "strandline/admin/acl"
	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/broker/security/authorizer"
	"strandline/metadata/access"
)

const suggestHelp = `Print the commands that would grant the rights which requests have lacked.

Each broker remembers them from its start, whether it denied the requests or served
them because of authorizer.report.only. Any client can ask for any right, so read the
commands before you run them.

  strandline acl suggest > grants.sh`

func newSuggestCommand(c *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "suggest",
		Short: "Print the ACLs that denied requests would need",
		Long:  suggestHelp,
		Args:  usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var missing report.MissingRights
			if err := c.GetStatus(cmd.Context(), report.MissingRightsPath, &missing); err != nil {
				return err
			}
			if missing.ACLs == report.NoAuthorizer {
				return errors.New(
					"the broker has no authorizer; set authorizer.class.name, and authorizer.report.only=true to deny nothing yet",
				)
			}
			for _, u := range missing.Unanswered {
				c.Notef("warning: broker %d did not answer, so its denials are not included: %s", u.Broker, u.Error)
			}
			if missing.Dropped > 0 {
				c.Notef("warning: %s did not fit into the brokers' lists; grant these rights and ask again",
					output.Pluralize(missing.Dropped, "denial"))
			}
			return printSuggestions(c, suggestions(c, missing.Rights))
		},
	}
}

// suggestion is a proposed ACL that would authorize requests that brokers have found unauthorized.
type suggestion struct {
	ops.Row
	Denials int64  `json:"denials"`
	Command string `json:"command"`
	// DeniedBy is an existing Deny ACL that would override the suggested ACL.
	DeniedBy string `json:"deniedBy,omitempty"`
}

// suggestions merges the missing rights of all client hosts and brokers into proposed ACLs. It omits an ACL that
// another proposed one implies.
func suggestions(c *client.Flags, rights []authorizer.MissingRight) []suggestion {
	counts, denies := map[access.ACL]int64{}, map[access.ACL]string{}
	for _, r := range rights {
		a := allowACLFor(r.Question)
		counts[a] += r.Count
		if r.Deny != nil {
			denies[a] = r.Deny.String()
		}
	}
	implied := func(a access.ACL) bool {
		other := a
		for other.Operation = access.Read; other.Operation <= access.AlterConfigs; other.Operation++ {
			if counts[other] > 0 && denies[other] == "" && authorizer.Implies(other.Operation, a.Operation) {
				return denies[a] == ""
			}
		}
		return false
	}
	list := []suggestion{}
	for _, a := range slices.DeleteFunc(ops.SortUnique(slices.Collect(maps.Keys(counts))), implied) {
		list = append(list, suggestion{*ops.RowOf(&a), counts[a], aclCommandLine(c, "grant", a), denies[a]})
	}
	return list
}

// printSuggestions prints a shell script or JSON.
func printSuggestions(c *client.Flags, list []suggestion) error {
	if c.JSON() {
		return output.PrintJSON(list)
	}
	if len(list) == 0 {
		c.Notef("no right is missing")
	}
	for _, s := range list {
		if s.DeniedBy != "" {
			fmt.Fprintf(output.Verbatim, "# %s  # no use while this ACL exists: %s\n", s.Command, output.SafeName(s.DeniedBy))
		} else {
			fmt.Fprintf(output.Verbatim, "%s  # %s\n", s.Command, output.Pluralize(s.Denials, "denial"))
		}
	}
	return nil
}
