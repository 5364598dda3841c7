package usage

import (
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestDurationFlag(t *testing.T) {
	var timeout, age time.Duration
	flags := new(cobra.Command).Flags()
	DurationVar(flags, &timeout, "timeout", time.Second, "wait")
	DurationVar(flags, &age, "age", 0, "keep")
	require.Regexp(t, `keep\n.*wait \(default 1s\)`, flags.FlagUsages())
	require.NoError(t, flags.Set("age", "1w"))
	require.Equal(t, 168*time.Hour, age)
	require.Equal(t, time.Second, timeout)
	require.EqualError(t, FlagError(flags.Set("age", "-1d")), "--age -1d: the time cannot be negative")
}

func TestClosestWord(t *testing.T) {
	names := []string{"list", "describe", "delete", "delete-offsets", "reset-offsets"}
	for in, want := range map[string]string{
		"descripe":      "describe",
		"desc":          "describe",
		"lits":          "list",
		"reset":         "reset-offsets",
		"delete-offset": "delete-offsets",
		"delet":         "delete",
		"create":        "",
		"x":             "",
		"":              "",
	} {
		require.Equal(t, want, closestMatch(in, names), in)
	}
}

func TestHiddenFlagsAreNotOffered(t *testing.T) {
	cmd := &cobra.Command{Use: "x"}
	cmd.Flags().Bool("execute", false, "")
	cmd.Flags().Bool("secret", false, "")
	require.NoError(t, cmd.Flags().MarkHidden("secret"))
	require.Equal(t, " (did you mean --execute?)", UnknownFlagHint(cmd, "exceute"))
	require.Empty(t, UnknownFlagHint(cmd, "secre"))
}

func TestEscapes(t *testing.T) {
	for in, want := range map[string]string{
		`\t`:     "\t",
		`\\t`:    `\t`,
		`\`:      `\`,
		`\|`:     `\|`,
		`\0`:     "\x00",
		`\001`:   "\x01",
		`a\x1fb`: "a\x1fb",
		`\u00a7`: "§",
	} {
		require.Equal(t, want, Unescape(in), in)
	}
}

func TestAUsageErrorHidesTheLoginOfAURL(t *testing.T) {
	require.EqualError(t, Errorf("%s: want one of id@host, file:///a@b", "https://me:s@c/ret@host/path"),
		"https://[hidden]@host/path: want one of id@host, file:///a@b")
}
