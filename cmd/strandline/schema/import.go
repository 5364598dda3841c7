package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/progress"
	"strandline/admin/usage"
	"strandline/schema/importer"
	"strandline/schema/serde"
)

const importHelp = `Copy the schemas of the registry at URL, with their ids, versions, references and
compatibility levels. Soft-deleted versions are copied too, so old records decode.
Run the command again to copy what has changed.

The target is in IMPORT mode meanwhile, and refuses other new schemas. The command
restores the mode, also after a failure. It never gives an id a second meaning:
it names each version that conflicts, copies the others, and fails. New schemas skip
the 1,000 ids after the source's highest, which it may have deleted permanently.

The login for URL is USER:PASSWORD@ in the URL, or comes from --source-config.`

func newImport(c *client.Flags) *cobra.Command {
	var file string
	cmd := withRegistryAction(c, &cobra.Command{
		Use:   "import URL",
		Short: "Copy another registry, keeping ids and versions",
		Long:  importHelp,
		Args:  usage.ExactArgs(1, "the URL of a registry"),
	}, func(ctx context.Context, s registrySession, args []string) error {
		source, err := c.RegistryAt(args[0], file)
		if err != nil {
			return err
		}
		from, err := new(importer.Reader).Read(ctx, source)
		if err != nil {
			return &client.ExplainedError{
				Err: fmt.Errorf("reading the source failed, and nothing is imported: %s",
					client.ExplainError(serde.Explain(err))),
			}
		}
		var result importer.Result
		err = s.inImportMode(ctx, func() (err error) {
			if err := s.skipIDsAfter(ctx, from.LastID()); err != nil {
				return err
			}
			bar := progress.Start(os.Stderr, "version", 0)
			defer bar.Stop()
			s.Stderr = bar
			writer := importer.Writer{Target: s.registry, Notef: s.Notef, Progress: func() { bar.Add(1, 0) }}
			result, err = writer.Write(ctx, from)
			return err
		})
		if err != nil {
			return err
		}
		err = s.Print(map[string]int{
			"imported": result.Imported,
			"present":  result.Present,
			"refused":  len(result.Refused),
		},
			fmt.Sprintf("imported %s; already there: %d",
				output.Pluralize(int64(result.Imported), "version"), result.Present))
		if len(result.Refused) > 0 {
			return fmt.Errorf("the import is incomplete: the registry refused %s",
				output.Pluralize(int64(len(result.Refused)), "change"))
		}
		return err
	})
	cmd.Flags().StringVar(&file, "source-config", "",
		"properties `FILE` with the login and TLS settings for URL, such as basic.auth.user.info")
	return cmd
}

// skipIDsAfter keeps new schemas from ids that the source no longer lists, but that old records may use. It is a
// request of its own, because another kind of registry may refuse the field.
func (s registrySession) skipIDsAfter(ctx context.Context, lastID int) error {
	body := map[string]any{"mode": sr.ModeImport.String(), "sourceLastId": lastID}
	err := s.registry.Do(sr.WithParams(ctx, sr.Force), http.MethodPut, "/mode", body, nil)
	if answer, ok := errors.AsType[*sr.ResponseError](err); ok && answer.StatusCode < http.StatusInternalServerError {
		s.Notef("warning: the registry skips no ids, so it may reuse those that the source has deleted permanently")
		return nil
	}
	return err
}

// inImportMode switches the registry to IMPORT mode, runs work, and restores the previous mode. It restores the mode
// even if ctx is canceled or the switch request got no response.
func (s registrySession) inImportMode(ctx context.Context, work func() error) error {
	var before struct {
		Mode string `json:"mode"`
	}
	if err := s.registry.Do(ctx, http.MethodGet, "/mode", nil, &before); err != nil {
		return err
	}
	if before.Mode == sr.ModeImport.String() {
		before.Mode = sr.ModeReadWrite.String()
		s.Notef(
			"warning: the registry is in IMPORT mode, as after an import that was killed; it will be in READWRITE mode afterwards",
		)
	}
	err := s.registry.SetMode(sr.WithParams(ctx, sr.Force), sr.ModeImport)[0].Err
	if answer, ok := errors.AsType[*sr.ResponseError](err); ok && answer.StatusCode < http.StatusInternalServerError {
		return err
	}
	if err == nil {
		err = work()
	}
	if failed := s.registry.Do(context.WithoutCancel(ctx), http.MethodPut, "/mode", before, nil); failed != nil {
		s.Notef("warning: the registry may still be in IMPORT mode, and then refuses new schemas; run the import again")
		return cmp.Or(err, failed)
	}
	return err
}
