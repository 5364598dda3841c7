package usage

import (
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestAges(t *testing.T) {
	for in, want := range map[string]time.Duration{
		"90m":      90 * time.Minute,
		"36h":      36 * time.Hour,
		"7d":       168 * time.Hour,
		"0s":       0,
		"0d":       0,
		"1h30m":    90 * time.Minute,
		"PT1H":     time.Hour,
		"P7D":      168 * time.Hour,
		"P1DT12H":  36 * time.Hour,
		"pt90m":    90 * time.Minute,
		"PT1H2M3S": time.Hour + 2*time.Minute + 3*time.Second,
	} {
		got, err := ParseAge(in)
		require.NoError(t, err, in)
		require.Equal(t, want, got, in)
	}
	for _, in := range []string{
		"", "7", "-1h", "-1d", "d", "P", "PT", "P1DT", "P1H", "P1Y", "PT-1H", "yesterday", "200000d", "P200000D",
		"PT99999999999999999999H", "P106751DT99H",
	} {
		_, err := ParseAge(in)
		require.ErrorIs(t, err, errAge, in)
	}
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
