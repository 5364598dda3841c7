package main

import (
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"strandline/cmd/units"
	"strandline/metadata/config"
)

// shown makes a client-chosen name safe to print on one line. It quotes a name that
// contains control characters or invalid UTF-8.
func shown(name string) string {
	if utf8.ValidString(name) && strings.IndexFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) < 0 {
		return name
	}
	return strconv.Quote(name)
}

// shellWord quotes a word so that it can be pasted into a shell.
func shellWord(word string) string {
	plain := func(r rune) bool {
		return r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r)) || strings.ContainsRune("-_.:@/+,", r)
	}
	switch {
	case shown(word) != word:
		quoted := strings.ReplaceAll(strconv.Quote(word), `\"`, `"`)
		return "$'" + strings.ReplaceAll(quoted[1:len(quoted)-1], "'", `\'`) + "'"
	case word == "" || strings.ContainsFunc(word, func(r rune) bool { return !plain(r) }):
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return word
}

// closest returns the candidate that a mistyped or shortened word probably means, or
// "" if there is none.
func closest(word string, candidates []string) string {
	if i := slices.IndexFunc(candidates, func(c string) bool { return len(word) > 2 && strings.HasPrefix(c, word) }); i >= 0 {
		return candidates[i]
	}
	return config.NearestOf(word, candidates)
}

// parentOf sets up a command that only groups subcommands. Run alone, it prints its
// help.
func parentOf(cmd *cobra.Command) *cobra.Command {
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknownCommand(cmd, args[0])
		}
		return cmd.Help()
	}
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
	if near := closest(name, names); near != "" {
		hint = " (did you mean `" + parent.CommandPath() + " " + near + "`?)"
	}
	return usagef("unknown command %q for `%s`%s; `%s --help` lists them", name, parent.CommandPath(), hint, parent.CommandPath())
}

// kafkaFlags maps flags of Apache Kafka's tools to their equivalents here.
var kafkaFlags = map[string]string{
	"from-beginning": "offset beginning", "max-messages": "count", "broker-list": "bootstrap-server",
	"consumer.config": "command-config", "producer.config": "command-config",
	"to-earliest": "to earliest", "to-latest": "to latest", "to-offset": "to",
	"duration-filter": "older-than", "max-transaction-timeout": "older-than", "transactional-id-pattern": "pattern", "json": "output json",
}

// unknownFlag returns a hint with the closest flag, or "" if none is close.
func unknownFlag(cmd *cobra.Command, name string) string {
	if flag, _, _ := strings.Cut(kafkaFlags[name], " "); cmd.Flag(flag) != nil {
		return " (did you mean --" + kafkaFlags[name] + "?)"
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	if near := closest(name, names); near != "" {
		return " (did you mean --" + near + "?)"
	}
	return ""
}

// completeWith sets the values that shell completion offers for a flag.
func completeWith(cmd *cobra.Command, flag string, values ...string) {
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)))
}

var escape = regexp.MustCompile(`\\([tnr\\]|x[[:xdigit:]]{2}|u[[:xdigit:]]{4}|[0-3][0-7]{2}|0)`)

// unescape replaces \t, \n, \r, \\, \0, \001, \x1f and \u001f with their
// characters. Any other backslash stays.
func unescape(s string) string {
	return escape.ReplaceAllStringFunc(s, func(e string) string {
		if e == `\0` {
			return "\x00"
		}
		if plain, err := strconv.Unquote(`"` + e + `"`); err == nil {
			return plain
		}
		return e
	})
}

// settingText returns a topic setting as it is printed, and its meaning in units.
func settingText(key, value string) (printed, meaning string) {
	n, err := strconv.ParseInt(value, 10, 64)
	isTime := strings.HasSuffix(key, ".ms")
	switch {
	case err != nil || !isTime && !strings.HasSuffix(key, ".bytes"):
		return value, ""
	case n == math.MaxInt64:
		return "unlimited", ""
	case n == -2 && strings.HasPrefix(key, "local."):
		return value, "same as " + strings.TrimPrefix(key, "local.")
	case n < 0:
		return value, "unlimited"
	case isTime:
		return value, units.Millis(n)
	}
	return value, units.Bytes(n)
}

// footnotes collects messages about partitions, to be printed below a table.
type footnotes struct{ failures }

func (f *footnotes) note(topic string, partition int32, message string) {
	if message != "" {
		f.add(shown(topic), partition, errors.New(shown(oneLine(message))))
	}
}

func (f *footnotes) print(w io.Writer) {
	if err := f.err(); err != nil {
		fmt.Fprintf(w, "\n%v\n", err)
	}
}
