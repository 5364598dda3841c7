package schema

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/internal/textfile"
	"strandline/schema/format"
	"strandline/schema/serde"
)

const fileHelp = `FILE is Avro, Protobuf or JSON Schema, and - is standard input. Its name and its
content decide the type, unless --type is given. A schema that uses another one
names it with --reference. NAME is the Avro type's full name, the path in
Protobuf's import, or the URL in $ref:

  strandline schema register money money.proto
  strandline schema register orders-value order.proto --reference money.proto=money:1

A reference never opens a file or a URL. The imports google/protobuf/*,
google/type/*, confluent/meta.proto and confluent/type/decimal.proto are built in.`

// schemaFileFlags holds the flags that describe a schema file.
type schemaFileFlags struct {
	kind       string
	references []string
}

func (f *schemaFileFlags) addTo(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&f.kind, "type", "", "avro, protobuf or json (default: detected)")
	cmd.Flags().StringArrayVar(&f.references, "reference", nil,
		"a schema that this one uses, as `NAME=SUBJECT[:VERSION]`; repeatable")
	usage.SetFlagCompletions(cmd, "type", "avro", "protobuf", "json")
	return cmd
}

func readFile(name string) (string, error) {
	in := os.Stdin
	if name != "-" {
		var err error
		if in, err = os.Open(name); err != nil {
			return "", err
		}
		defer in.Close()
	}
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(in), format.MaxSchemaBytes+1))
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w", output.ShellQuote(name), err)
	case len(text) > format.MaxSchemaBytes:
		return "", fmt.Errorf("%s is too large: a schema has at most %s",
			output.ShellQuote(name), output.SizeText(format.MaxSchemaBytes))
	case !utf8.Valid(text):
		return "", fmt.Errorf("%s is neither UTF-8 nor UTF-16; save it as UTF-8", output.ShellQuote(name))
	}
	return string(text), nil
}

// detectSchemaType returns a schema's type, or "" for JSON that both Avro and JSON Schema could mean.
func detectSchemaType(name, text string) format.Type {
	text = strings.TrimSpace(text)
	switch extension := strings.ToLower(filepath.Ext(name)); {
	case extension == ".avsc" || strings.HasPrefix(text, `"`) || strings.HasPrefix(text, "["):
		return format.Avro
	case extension == ".proto" || (extension != ".json" && !strings.HasPrefix(text, "{")):
		return format.Protobuf
	}
	var members map[string]any
	if json.Unmarshal([]byte(text), &members) != nil {
		return format.JSON // for invalid JSON, the Avro and JSON Schema parsers give the same error
	}
	switch members["type"] {
	case "record", "enum", "fixed", "map", "int", "long", "float", "double", "bytes":
		return format.Avro
	case "string", "boolean", "null", "array":
		if members["$schema"] == nil {
			return ""
		}
	}
	return format.JSON
}

func (f *schemaFileFlags) read(ctx context.Context, s registrySession, name string) (schema sr.Schema, err error) {
	if schema.Schema, err = readFile(name); err != nil {
		return schema, err
	}
	kind := strings.ToUpper(f.kind)
	if kind == "" {
		if kind = string(detectSchemaType(name, schema.Schema)); kind == "" {
			return schema, usage.Errorf("%s could be Avro or JSON Schema; give --type avro or --type json",
				output.ShellQuote(name))
		}
	}
	if schema.Type.UnmarshalText([]byte(kind)) != nil {
		return schema, usage.Errorf("--type %s: want avro, protobuf or json", output.ShellQuote(f.kind))
	}
	for _, text := range f.references {
		name, target, _ := strings.Cut(text, "=")
		if name == "" || target == "" {
			return schema, usage.Errorf("--reference %s: want NAME=SUBJECT[:VERSION]", output.ShellQuote(text))
		}
		subject, number := serde.SplitVersion(target)
		found, err := serde.Version(ctx, s.registry, subject, number)
		if err != nil {
			return schema, err
		}
		schema.References = append(schema.References, sr.SchemaReference{
			Name:    name,
			Subject: subject,
			Version: found.Version,
		})
	}
	return schema, nil
}

// addReferenceHint suggests --reference if the registry rejected a schema because of an unresolved import. The registry
// uses one error code for all invalid schemas, so the schema is parsed locally to find the cause.
func (s registrySession) addReferenceHint(ctx context.Context, schema sr.Schema, err error) error {
	if hasRegistryErrorCode(err, sr.ErrInvalidSchema) {
		if cause := serde.New(s.registry).Check(ctx, schema); errors.Is(cause, format.ErrNoReference) {
			return fmt.Errorf("%w; register that file, and name it with --reference NAME=SUBJECT[:VERSION]", cause)
		}
	}
	return err
}

func newRegister(c *client.Flags) *cobra.Command {
	var o schemaFileFlags
	return o.addTo(withRegistryAction(c, &cobra.Command{
		Use:   "register SUBJECT FILE",
		Short: "Add a schema as a subject's next version",
		Args:  usage.ExactArgs(2, "a subject and a file"),
		Long: "Add a schema as a subject's next version. A schema that the subject has already\nkeeps its version and its id.\n\n" +
			fileHelp,
	}, func(ctx context.Context, s registrySession, args []string) error {
		subject := args[0]
		if name, _ := serde.SplitVersion(subject); name != subject {
			return usage.Errorf("%s: the registry chooses the version; give only the subject", output.ShellQuote(subject))
		}
		schema, err := o.read(ctx, s, args[1])
		if err != nil {
			return err
		}
		id, err := s.registry.RegisterSchema(ctx, subject, schema, -1, -1)
		if err != nil {
			return s.addReferenceHint(ctx, schema, err)
		}
		found, err := s.registry.LookupSchema(ctx, subject, schema)
		if err != nil {
			return fmt.Errorf("the schema is registered with id %d, but its version is unknown: %s",
				id, client.ExplainError(serde.Explain(err)))
		}
		return s.Print(versionOf(found),
			fmt.Sprintf("registered version %d of %s, with id %d", found.Version, output.SafeName(subject), id))
	}))
}

// everyVersion is a special version number that checks compatibility against the same versions as registering would.
const everyVersion = -2

func newCheckCommand(c *client.Flags) *cobra.Command {
	var o schemaFileFlags
	return o.addTo(withRegistryAction(c, &cobra.Command{
		Use:   "check SUBJECT[:VERSION] FILE",
		Short: "Check that a schema is compatible with a subject",
		Args:  usage.ExactArgs(2, "a subject and a file"),
		Long: "Check a schema under the subject's compatibility level, and register nothing. The\ncommand prints each problem, and fails if there is one.\n\n" +
			fileHelp,
	}, func(ctx context.Context, s registrySession, args []string) error {
		subject, number := serde.SplitVersion(args[0])
		if subject == args[0] {
			number = everyVersion
		}
		schema, err := o.read(ctx, s, args[1])
		if err != nil {
			return err
		}
		result, err := s.registry.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, number, schema)
		if err != nil {
			return s.addReferenceHint(ctx, schema, err)
		}
		verdict := "compatible with " + output.SafeName(args[0])
		if !result.Is {
			verdict = "not " + verdict + ":"
			for _, problem := range result.Messages {
				verdict += "\n  " + output.EscapeLine(problem)
			}
		} else if _, err := s.registry.SubjectVersions(ctx, subject); serde.NotFound(err) {
			s.Notef("warning: there is no subject %s, so any valid schema is compatible", output.SafeName(subject))
		}
		err = s.Print(map[string]any{
			"subject":    subject,
			"compatible": result.Is,
			"problems":   append([]string{}, result.Messages...),
		}, verdict)
		if err == nil && !result.Is {
			// no message, because the problems were printed above
			return &usage.ExitError{Code: usage.ExitFailed, Err: errors.New("")}
		}
		return err
	}))
}
