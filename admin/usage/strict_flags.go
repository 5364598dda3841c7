package usage

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"strandline/admin/output"
)

// overridableFlags take their last value, because they select and change no records. Aliases, the chart and the
// Compose file set them first, so that a user's own flags can follow.
var overridableFlags = []string{"output", "timeout", "interval", "metrics"}

// MakeFlagsStrict mends two habits of the flag library, in a command and all its subcommands. A flag that is no list
// refuses a second value, which would silently replace the first. An integer reads 010 as ten, not as octal.
// The help shows switches without a value. A program calls it once, when its tree of commands is complete.
func MakeFlagsStrict(root *cobra.Command) {
	makeStrict(root)
	usual := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error { // Cobra adds --help only when a command runs
		hideValuesOfSwitches(cmd)
		return usual(cmd)
	})
}

// hideValuesOfSwitches keeps the flag library from printing [=true|false]. It does that for a value that has the
// method IsBoolFlag, which parsing does not need.
func hideValuesOfSwitches(cmd *cobra.Command) {
	hide := func(f *pflag.Flag) {
		if _, isSwitch := f.Value.(interface{ IsBoolFlag() bool }); isSwitch {
			f.Value = struct{ pflag.Value }{f.Value}
		}
	}
	cmd.LocalFlags().VisitAll(hide)
	cmd.InheritedFlags().VisitAll(hide)
}

func makeStrict(cmd *cobra.Command) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError) // holds a flag once, even if both sets have it
	flags.AddFlagSet(cmd.Flags())
	flags.AddFlagSet(cmd.PersistentFlags())
	flags.VisitAll(func(f *pflag.Flag) {
		if _, inherited := f.Value.(*singleValueFlag); inherited {
			return
		}
		_, isList := f.Value.(pflag.SliceValue)
		if strings.HasPrefix(f.Value.Type(), "int") {
			f.Value = decimalFlag{f.Value}
		}
		if !isList && !slices.Contains(overridableFlags, f.Name) {
			f.Value = &singleValueFlag{Value: f.Value, flag: f}
		}
	})
	for _, sub := range cmd.Commands() {
		makeStrict(sub)
	}
}

// singleValueFlag is a flag that may be repeated only with the same value.
type singleValueFlag struct {
	pflag.Value
	flag *pflag.Flag
	text string // as it was last set
}

// Set lets anything replace a default, also one that a client's file has set.
func (s *singleValueFlag) Set(text string) error {
	if s.flag.Changed && text != s.text {
		return &repeatError{first: s.text}
	}
	s.text = text
	return s.Value.Set(text)
}

type repeatError struct{ first string }

func (r *repeatError) Error() string {
	return fmt.Sprintf("it takes one value, and is already given as %s", output.ShellQuote(r.first))
}

// leadingZeros matches the leading zeros of a number, or of each number in a comma-separated list.
var leadingZeros = regexp.MustCompile(`(^|[,+-])0+(\d)`)

// decimalFlag is an integer flag that reads 010 as ten.
type decimalFlag struct{ pflag.Value }

func (d decimalFlag) Set(text string) error {
	return d.Value.Set(leadingZeros.ReplaceAllString(text, "$1$2"))
}

// CheckConfigsAgree refuses the values of --config if they give one key two values. The last would silently count.
func CheckConfigsAgree(pairs []string) error {
	values := map[string]string{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		if first, given := values[key]; given && first != value {
			return Errorf("--config %s: %w", output.ShellQuote(pair), &repeatError{first: key + "=" + first})
		}
		values[key] = value
	}
	return nil
}
