package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/progress"
	"strandline/admin/usage"
	"strandline/schema/importer"
	"strandline/schema/serde"
)

const help = `A subject holds the versions of one schema. The values of topic T use the subject
T-value, and its keys use T-key. Each record names its schema by an id.

The commands use the cluster's own registry, unless --schema-registry or
schema.registry.url in --command-config names another. That file takes these keys,
also for produce and consume:

  schema.registry.url
      URLs with commas between them; the next is tried after --timeout
  basic.auth.credentials.source
      USER_INFO with basic.auth.user.info=USER:PASSWORD, URL for
      USER:PASSWORD@ in the URL, or SASL_INHERIT for the Kafka login
  bearer.auth.token
      a fixed token
  bearer.auth.credentials.source
      SASL_OAUTHBEARER_INHERIT fetches and renews tokens as the Kafka login
      does. OAUTHBEARER does so with bearer.auth.issuer.endpoint.url,
      .client.id, .client.secret and .scope, which also override inherited values
  schema.registry.ssl.*
      a client's ssl.* keys, for the registry only

The login keys also work with the prefix "schema.registry.".`

const example = `  strandline schema register orders-value order.avsc
  strandline schema check orders-value order-v2.avsc
  strandline schema get orders-value:1
  strandline schema import http://old-registry:8081`

// registrySession combines the shared command flags with a schema registry client.
type registrySession struct {
	*client.Flags
	registry *sr.Client
}

// Command returns `strandline schema` with its subcommands.
func Command(c *client.Flags) *cobra.Command {
	cmd := usage.AsCommandGroup(&cobra.Command{
		Use:     "schema",
		Short:   "Register, check and import Avro, Protobuf and JSON schemas",
		Long:    help,
		Example: example,
	})
	c.AddTo(cmd)
	c.AddRegistryFlag(cmd)
	cmd.AddCommand(newList(c), newGetCommand(c), newRegister(c), newCheckCommand(c), newDelete(c), newImport(c))
	return cmd
}

// withRegistryAction makes cmd create a registry client and call run.
func withRegistryAction(
	c *client.Flags, cmd *cobra.Command, run func(context.Context, registrySession, []string) error,
) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if slices.Contains(args, "") {
			return usage.Errorf("an argument is empty; want `%s`", cmd.UseLine())
		}
		registry, err := c.Registry()
		if err != nil {
			return err
		}
		return output.EscapeError(serde.Explain(run(cmd.Context(), registrySession{c, registry}, args)))
	}
	return cmd
}

func atMostOneArg(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return usage.ExactArgs(1, what)(cmd, args)
	}
}

// version is one version of a subject, as -o json prints it.
type version struct {
	Subject    string               `json:"subject,omitempty"`
	Version    int                  `json:"version,omitempty"`
	ID         int                  `json:"id"`
	Type       sr.SchemaType        `json:"schemaType"`
	Deleted    bool                 `json:"deleted,omitempty"`
	References []sr.SchemaReference `json:"references,omitempty"`
	Schema     string               `json:"schema,omitempty"`
}

func versionOf(s sr.SubjectSchema) version {
	return version{Subject: s.Subject, Version: s.Version, ID: s.ID, Type: s.Type, References: s.References}
}

func newList(c *client.Flags) *cobra.Command {
	var deleted bool
	cmd := withRegistryAction(c, &cobra.Command{
		Use:   "list [SUBJECT]",
		Short: "List the subjects with their latest version, or all versions of one",
		Args:  atMostOneArg("at most one subject"),
	}, func(ctx context.Context, s registrySession, args []string) error {
		rows, err := s.list(ctx, args, deleted)
		if err != nil {
			return err
		}
		if s.JSON() {
			return output.PrintJSON(rows)
		}
		w := tabwriter.NewWriter(output.Verbatim, 0, 4, 2, ' ', 0)
		fmt.Fprintln(w, "SUBJECT\tVERSION\tID\tTYPE\tREFERENCES")
		for _, v := range rows {
			var references []string
			for _, r := range v.References {
				references = append(references, fmt.Sprintf("%s:%d", output.SafeName(r.Subject), r.Version))
			}
			note := ""
			if v.Deleted {
				note = " (deleted)"
			}
			fmt.Fprintf(w, "%s\t%d%s\t%d\t%s\t%s\n", output.SafeName(v.Subject), v.Version,
				note, v.ID, v.Type, output.OrDash(strings.Join(references, ",")))
		}
		return w.Flush()
	})
	cmd.Flags().BoolVar(&deleted, "deleted", false, "include soft-deleted subjects and versions")
	return cmd
}

func (s registrySession) list(
	ctx context.Context, onlySubjects []string, includeDeleted bool,
) (rows []version, err error) {
	subjects, reading := onlySubjects, ctx
	if includeDeleted {
		reading = sr.WithParams(ctx, sr.ShowDeleted)
	}
	if len(onlySubjects) == 0 {
		if subjects, err = s.registry.Subjects(reading); err != nil {
			return nil, err
		}
		slices.Sort(subjects)
	}
	for _, subject := range subjects {
		all, live, err := importer.VersionNumbers(ctx, s.registry, subject, includeDeleted)
		if len(onlySubjects) == 0 {
			all = all[max(0, len(all)-1):]
		}
		for i := 0; i < len(all) && err == nil; i++ {
			var found sr.SubjectSchema
			if found, err = s.registry.SchemaByVersion(reading, subject, all[i]); err == nil {
				row := versionOf(found)
				row.Deleted = !slices.Contains(live, all[i])
				rows = append(rows, row)
			}
		}
		if err != nil && (len(onlySubjects) > 0 || !serde.NotFound(err)) { // a listed subject may be deleted meanwhile
			return nil, err
		}
	}
	return rows, nil
}

func newGetCommand(c *client.Flags) *cobra.Command {
	var id int
	cmd := &cobra.Command{
		Use:   "get SUBJECT[:VERSION]",
		Short: "Print a schema, by default the subject's latest",
		Args:  atMostOneArg("one subject"),
	}
	cmd.Flags().IntVar(&id, "id", 0, "print the schema with this id instead")
	return withRegistryAction(c, cmd, func(ctx context.Context, s registrySession, args []string) (err error) {
		found := sr.SubjectSchema{ID: id}
		switch {
		case cmd.Flags().Changed("id") == (len(args) == 1):
			return usage.Errorf("want either SUBJECT[:VERSION] or --id")
		case len(args) == 1:
			subject, number := serde.SplitVersion(args[0])
			found, err = serde.Version(ctx, s.registry, subject, number)
		default:
			found.Schema, err = s.registry.SchemaByID(ctx, id)
		}
		if err != nil {
			return err
		}
		v := versionOf(found)
		v.Schema = found.Schema.Schema
		if s.JSON() {
			return s.Print(v, "")
		}
		_, err = fmt.Fprintln(progress.StdoutForRecords(), strings.TrimSpace(output.IndentJSON(v.Schema)))
		return err
	})
}

const deleteHelp = `Delete a subject, or one of its versions. The delete is soft: the id stays, so
old records still decode. --permanent then removes a soft-deleted subject or
version. Records with its id may no longer decode.`

func newDelete(c *client.Flags) *cobra.Command {
	var permanent bool
	cmd := withRegistryAction(c, &cobra.Command{
		Use:   "delete SUBJECT[:VERSION]",
		Short: "Delete a subject or one version",
		Long:  deleteHelp,
		Args:  usage.ExactArgs(1, "one subject"),
	}, func(ctx context.Context, s registrySession, args []string) error {
		subject, number := serde.SplitVersion(args[0])
		versions, err := s.remove(ctx, subject, number, subject == args[0], sr.DeleteHow(permanent))
		switch {
		case hasRegistryErrorCode(err, sr.ErrSubjectNotSoftDeleted, sr.ErrSchemaVersionNotSoftDeleted):
			return fmt.Errorf("%s is not soft-deleted; delete it without --permanent first", output.SafeName(args[0]))
		case hasRegistryErrorCode(err, sr.ErrSubjectSoftDeleted, sr.ErrSchemaVersionSoftDeleted):
			return fmt.Errorf("%s is soft-deleted already; --permanent removes it", output.SafeName(args[0]))
		case hasRegistryErrorCode(err, sr.ErrReferenceExists):
			return fmt.Errorf("other schemas refer to %s; delete them first. `strandline schema list` shows references",
				output.SafeName(args[0]))
		case err != nil:
			return err
		}
		text := fmt.Sprintf("deleted %s of %s: %s", output.Pluralize(int64(len(versions)), "version"),
			output.SafeName(subject), strings.Trim(fmt.Sprint(versions), "[]"))
		if permanent {
			text = "permanently " + text + "; records with the ids of these versions may no longer decode"
		}
		return s.Print(map[string]any{"subject": subject, "versions": versions, "permanent": permanent}, text)
	})
	cmd.Flags().BoolVar(&permanent, "permanent", false, "remove what is soft-deleted for good")
	return cmd
}

func (s registrySession) remove(
	ctx context.Context, subject string, versionNumber int, allVersions bool, how sr.DeleteHow,
) ([]int, error) {
	if allVersions {
		return s.registry.DeleteSubject(ctx, subject, how)
	}
	if versionNumber == serde.LatestVersion {
		latest, err := serde.Version(ctx, s.registry, subject, versionNumber)
		if err != nil {
			return nil, err
		}
		versionNumber = latest.Version
	}
	return []int{versionNumber}, s.registry.DeleteSchema(ctx, subject, versionNumber, how)
}

func hasRegistryErrorCode(err error, codes ...*sr.Error) bool {
	answer, ok := errors.AsType[*sr.ResponseError](err)
	return ok && slices.Contains(codes, answer.SchemaError())
}
