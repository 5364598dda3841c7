package usage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"strandline/admin/output"
	"strandline/metadata/config"
)

// FlagError rewrites a flag's parse error to say what kind of value the flag expects.
func FlagError(err error) error {
	var bad *pflag.InvalidValueError
	if !errors.As(err, &bad) {
		return err
	}
	flag := bad.GetFlag()
	if repeat, ok := errors.AsType[*repeatError](bad.Unwrap()); ok {
		return fmt.Errorf("--%s %s: %w", flag.Name, output.ShellQuote(bad.GetValue()), repeat)
	}
	want := ""
	switch kind := flag.Value.Type(); kind {
	case "duration":
		return fmt.Errorf("--%s %s: %w", flag.Name, bad.GetValue(), bad.Unwrap())
	case "int64Slice":
		want = "whole numbers separated by commas"
	case "bool":
		want = "true or false"
	case "int16", "int32", "int64", "int":
		want = "a whole number"
		bits := cmp.Or(map[string]int{"int16": 16, "int32": 32}[kind], 64)
		// pflag's error does not say why it refuses a number.
		if _, err := strconv.ParseInt(bad.GetValue(), 0, bits); errors.Is(err, strconv.ErrRange) {
			want = fmt.Sprintf("%s of at most %d", want, int64(1)<<(bits-1)-1)
		}
	default:
		return err
	}
	return fmt.Errorf("--%s %s: want %s", flag.Name, bad.GetValue(), want)
}

// closestMatch returns the candidate that a mistyped or shortened word probably means, or
// "" if there is none.
func closestMatch(word string, candidates []string) string {
	if i := slices.IndexFunc(candidates, func(c string) bool {
		return len(word) > 2 && strings.HasPrefix(c, word)
	}); i >= 0 {
		return candidates[i]
	}
	return config.NearestOf(word, candidates)
}

// AsCommandGroup sets up a command that only groups subcommands. Run alone, it prints its
// help.
func AsCommandGroup(cmd *cobra.Command) *cobra.Command {
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknownCommand(cmd, args[0])
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	return cmd
}

func unknownCommand(parent *cobra.Command, name string) error {
	var names []string
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() {
			names = append(names, c.Name())
		}
	}
	hint := ""
	if parent.Name() == "topic" && (name == "consume" || name == "produce") { // as rpk has them
		hint = " (did you mean `" + parent.Root().Name() + " " + name + "`?)"
	} else if near := closestMatch(name, names); near != "" {
		hint = " (did you mean `" + parent.CommandPath() + " " + near + "`?)"
	}
	return Errorf("unknown command %q for `%s`%s; `%s --help` lists them",
		name, parent.CommandPath(), hint, parent.CommandPath())
}

// kafkaFlags maps flags of Apache Kafka's tools and of rpk to their equivalents here.
var kafkaFlags = map[string]string{
	"from-beginning":           "offset beginning",
	"max-messages":             "count",
	"broker-list":              "bootstrap-server",
	"consumer.config":          "command-config",
	"producer.config":          "command-config",
	"to-earliest":              "to earliest",
	"to-latest":                "to latest",
	"to-offset":                "to",
	"duration-filter":          "older-than",
	"max-transaction-timeout":  "older-than",
	"transactional-id-pattern": "pattern",
	"json":                     "output json",
	"brokers":                  "bootstrap-server",
	"num":                      "count",
	"replicas":                 "replication-factor",
	"topic-config":             "config",
}

// ExplainFlagError turns a flag error into a usage error with a hint. Root commands pass it to cobra's
// SetFlagErrorFunc.
func ExplainFlagError(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() && cmd.Flags().NArg() > 0 { // the flag was meant for a subcommand that does not exist
		return unknownCommand(cmd, cmd.Flags().Arg(0))
	}
	hint := ""
	if unknown := (*pflag.NotExistError)(nil); errors.As(err, &unknown) {
		hint = UnknownFlagHint(cmd, unknown.GetSpecifiedName())
	}
	return Errorf("%w%s; `%s --help` lists the flags", FlagError(err), hint, cmd.CommandPath())
}

// UnknownFlagHint returns a hint with the closest flag, or "" if none is close.
func UnknownFlagHint(cmd *cobra.Command, name string) string {
	if flag, _, _ := strings.Cut(kafkaFlags[name], " "); cmd.Flag(flag) != nil {
		return " (did you mean --" + kafkaFlags[name] + "?)"
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	if near := closestMatch(name, names); near != "" {
		return " (did you mean --" + near + "?)"
	}
	return ""
}
