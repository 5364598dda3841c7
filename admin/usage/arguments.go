package usage

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"strandline/admin/output"
)

// CheckPartition validates --partition. The default of -1 selects no partition.
func CheckPartition(p int32) error {
	if p < -1 {
		return Errorf("--partition %d: want 0 or more", p)
	}
	return nil
}

// RequireTopicOrAllFlag requires either one topic name or --all.
func RequireTopicOrAllFlag(all *bool) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if *all {
			return ExactArgs(0, "no topic name with --all")(cmd, args)
		}
		return ExactArgs(1, "one topic name")(cmd, args)
	}
}

// MatchChoices matches each flag value against choices, ignoring case, and returns the canonical spellings.
func MatchChoices(flag string, values, choices []string) (found []string, err error) {
	for _, v := range values {
		i := slices.IndexFunc(choices, func(w string) bool { return strings.EqualFold(w, strings.TrimSpace(v)) })
		if i < 0 {
			return nil, Errorf("%s %s: want one of %s", flag, v, strings.Join(choices, ", "))
		}
		found = append(found, choices[i])
	}
	return found, nil
}

// ExactArgs is cobra.ExactArgs with the exit code ExitUsage and a message that names the arguments.
func ExactArgs(n int, argsDescription string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return Errorf("want %s, as in `%s`; got %s",
				argsDescription, cmd.UseLine(), output.Pluralize(int64(len(args)), "argument"))
		}
		return nil
	}
}

// SetFlagCompletions sets the values that shell completion offers for a flag.
func SetFlagCompletions(cmd *cobra.Command, flag string, values ...string) {
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc(flag,
		cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)))
}

var escapePattern = regexp.MustCompile(`\\([tnr\\]|x[[:xdigit:]]{2}|u[[:xdigit:]]{4}|[0-3][0-7]{2}|0)`)

// Unescape replaces \t, \n, \r, \\, \0, \001, \x1f and \u001f with their
// characters. Any other backslash stays.
func Unescape(s string) string {
	return escapePattern.ReplaceAllStringFunc(s, func(e string) string {
		if e == `\0` {
			return "\x00"
		}
		if plain, err := strconv.Unquote(`"` + e + `"`); err == nil {
			return plain
		}
		return e
	})
}
