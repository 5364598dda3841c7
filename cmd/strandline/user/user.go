package user

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/usage"
	ops "strandline/admin/user"
	"strandline/metadata/access"
)

const userHelp = `Manage the users that log in with SCRAM.

The user alice has the principal User:alice. "strandline acl" gives it rights.

  strandline user set alice
  strandline user set alice --password-file alice.txt
  strandline user list
  strandline user delete alice`

const setHelp = `Create a user, or replace its password, for SCRAM-SHA-256 and SCRAM-SHA-512.
That closes the user's connections.

The password comes from --password-file, else from a prompt or standard input.
Line breaks around it are dropped, but blanks within its line count.`

// Command returns `strandline user` with its subcommands.
func Command(c *client.Flags) *cobra.Command {
	cmd := usage.AsCommandGroup(&cobra.Command{Use: "user", Short: "Create, list and delete SCRAM users", Long: userHelp})
	c.AddTo(cmd)
	cmd.AddCommand(newSetCommand(c), newListCommand(c), newDeleteCommand(c))
	return cmd
}

// requireOneName requires exactly one user name. Its error omits the arguments, as a second one may be a password.
func requireOneName(_ *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return usage.Errorf("want one user name; a password is never an argument")
	}
	if strings.HasPrefix(args[0], "User:") {
		return usage.Errorf("want the user's name without User:")
	}
	return nil
}

func newSetCommand(c *client.Flags) *cobra.Command {
	var (
		file       string
		iterations int32
	)
	cmd := &cobra.Command{
		Use:     "set NAME",
		Aliases: []string{"create"},
		Short:   "Create a user or replace its password",
		Long:    setHelp,
		Args:    requireOneName,
		RunE: func(cmd *cobra.Command, args []string) error {
			if iterations < access.MinIterations || iterations > access.MaxIterations {
				return usage.Errorf("--iterations: want %d to %d", access.MinIterations, access.MaxIterations)
			}
			password, err := readPassword(cmd.Context(), file)
			if err != nil {
				return err
			}
			if err := c.WithConn(cmd.Context(), func(ctx context.Context, conn *client.Connection) error {
				return setPassword(ctx, conn, args[0], password, iterations)
			}); err != nil {
				return err
			}
			return c.Print(ops.Row{User: args[0]}, "set the password of user "+output.SafeName(args[0]))
		},
	}
	cmd.Flags().StringVar(&file, "password-file", "", "read the password from this `file`; - is standard input")
	cmd.Flags().Int32Var(&iterations, "iterations", access.MinIterations, "rounds of hashing, from 4096 to 16384")
	return cmd
}

// mechanismsInOrder returns the SCRAM mechanisms, with that of the command's own login last. If the command changes its
// own user, the change of that mechanism ends its connection, and its password opens no other.
func mechanismsInOrder(own string) []access.Mechanism {
	var others, last []access.Mechanism
	for _, m := range access.Mechanisms() {
		if m.String() == own {
			last = append(last, m)
		} else {
			others = append(others, m)
		}
	}
	return append(others, last...)
}

// setPassword sends one request per SCRAM mechanism, because Kafka allows one change per user in a request.
func setPassword(ctx context.Context, conn *client.Connection, name, password string, iterations int32) error {
	for i, m := range mechanismsInOrder(conn.Flags.SASLMechanism()) {
		salt := access.NewSalt()
		salted, err := m.SaltedPassword(password, salt, iterations)
		if err == nil {
			err = alterSCRAMCredentials(ctx, conn, kmsg.AlterUserSCRAMCredentialsRequest{
				Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
					{Name: name, Mechanism: int8(m), Iterations: iterations, Salt: salt, SaltedPassword: salted},
				},
			})
		}
		if err != nil {
			return partialUpdateError(i > 0, m, err)
		}
	}
	return nil
}

// partialUpdateError adds a warning to err that the old password may still work for mechanism m, if partlyApplied is
// set.
func partialUpdateError(partlyApplied bool, m access.Mechanism, err error) error {
	if partlyApplied {
		return fmt.Errorf("an old %s password may still be valid, so run the command again: %w", m, err)
	}
	return err
}

func alterSCRAMCredentials(
	ctx context.Context, conn *client.Connection, req kmsg.AlterUserSCRAMCredentialsRequest,
) error {
	resp, err := req.RequestWith(ctx, conn)
	if err != nil {
		return err
	}
	for _, r := range resp.Results {
		err = cmp.Or(err, client.ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return err
}

func newDeleteCommand(c *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a user; its ACLs and quotas stay",
		Args:  requireOneName,
		RunE: func(cmd *cobra.Command, args []string) error {
			found := false
			if err := c.WithConn(cmd.Context(), func(ctx context.Context, conn *client.Connection) error {
				for _, m := range mechanismsInOrder(c.SASLMechanism()) {
					err := alterSCRAMCredentials(ctx, conn, kmsg.AlterUserSCRAMCredentialsRequest{
						Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: args[0], Mechanism: int8(m)}},
					})
					if err != nil && !errors.Is(err, kerr.ResourceNotFound) {
						return partialUpdateError(found, m, err)
					}
					found = found || err == nil
				}
				return nil
			}); err != nil {
				return err
			}
			row, name := ops.Row{User: args[0]}, output.SafeName(args[0])
			switch {
			case found:
				return c.Print(row, "deleted user "+name)
			case c.RecoveryIsUnfinished(cmd.Context()):
				return c.Print(
					row,
					"there is no user "+name+" yet; if the backup has exactly that name, the unfinished recovery will leave it out; check `strandline user list` afterwards",
				)
			}
			return client.KafkaErrorf(kerr.ResourceNotFound, "there is no user %s; `strandline user list` lists them", name)
		},
	}
}

func newListCommand(c *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the users with their mechanisms",
		Args:  usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			rows, err := ops.List(cmd.Context(), c)
			if err != nil {
				return err
			}
			return printUsers(c, rows)
		},
	}
}

func printUsers(c *client.Flags, rows []ops.Row) error {
	if c.JSON() {
		return output.PrintJSON(rows)
	}
	w := tabwriter.NewWriter(output.Verbatim, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "user\tmechanism\titerations")
	for _, r := range rows {
		for _, credential := range r.Credentials {
			fmt.Fprintf(w, "%s\t%s\t%d\n", output.SafeName(r.User), credential.Mechanism, credential.Iterations)
		}
	}
	return w.Flush()
}
