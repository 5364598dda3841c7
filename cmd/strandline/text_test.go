package main

import (
	"os/exec"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"strandline/cmd/report"
)

func TestNamesStayOnTheirLine(t *testing.T) {
	for in, want := range map[string]string{
		"billing": "billing", "a b/ü": "a b/ü", `say "x"`: `say "x"`, "": "",
		"a\tb": `"a\tb"`, "a\nb": `"a\nb"`, "\x1b[31mred": `"\x1b[31mred"`, "\xff\xfe": `"\xff\xfe"`, "a\u202eb": `"a\u202eb"`,
	} {
		require.Equal(t, want, shown(in))
	}
}

// A command that a message gives names the group that it is about.
func TestShellWords(t *testing.T) {
	require.Equal(t, "billing-2.x", shellWord("billing-2.x"))
	require.Equal(t, "`strandline group describe 'a b' --members`", describeMembers("a b"))
	shell, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("bash is not installed")
	}
	for _, word := range []string{"a b", "it's", `a"b\c`, "$HOME `id`", "a\tb\nc", "\x1b[31m'\"red", "\xff\xfe", "~", "ü"} {
		out, err := exec.Command(shell, "-c", "printf %s "+shellWord(word)).Output()
		require.NoError(t, err, word)
		require.Equal(t, word, string(out))
		require.Equal(t, shellWord(word), shown(shellWord(word)), "it steers no terminal")
	}
}

func TestMistypedWords(t *testing.T) {
	names := []string{"list", "describe", "delete", "delete-offsets", "reset-offsets"}
	for in, want := range map[string]string{
		"descripe": "describe", "desc": "describe", "lits": "list", "reset": "reset-offsets", "delete-offset": "delete-offsets", "delet": "delete",
		"create": "", "x": "", "": "",
	} {
		require.Equal(t, want, closest(in, names), in)
	}

	for _, args := range [][]string{{"group", "descripe"}, {"grop"}, {"group", "list", "--stat", "Empty"}, {"topic", "crate"}, {"segment", "dmp"}, {"docz"}} {
		root := newRoot()
		root.SetArgs(args)
		err := root.Execute()
		code := &exitError{}
		require.ErrorAs(t, err, &code)
		require.Equal(t, exitUsage, code.code)
		require.NotContains(t, err.Error(), "docs", "hidden commands are not offered")
		if args[0] != "docz" {
			require.Contains(t, err.Error(), "did you mean", args)
		}
	}
	cmd := &cobra.Command{Use: "x"}
	cmd.Flags().Bool("execute", false, "")
	cmd.Flags().Bool("secret", false, "")
	require.NoError(t, cmd.Flags().MarkHidden("secret"))
	require.Equal(t, " (did you mean --execute?)", unknownFlag(cmd, "exceute"))
	require.Empty(t, unknownFlag(cmd, "secre"))
}

func TestEscapes(t *testing.T) {
	for in, want := range map[string]string{`\t`: "\t", `\\t`: `\t`, `\`: `\`, `\|`: `\|`, `\0`: "\x00", `\001`: "\x01", `a\x1fb`: "a\x1fb", `\u00a7`: "§"} {
		require.Equal(t, want, unescape(in), in)
	}
}

func TestSettingsHaveUnits(t *testing.T) {
	for _, c := range [][4]string{
		{"max.compaction.lag.ms", "9223372036854775807", "unlimited", ""},
		{"retention.ms", "604800000", "604800000", "7 days"},
		{"retention.bytes", "-1", "-1", "unlimited"},
		{"local.retention.ms", "-2", "-2", "same as retention.ms"},
		{"segment.bytes", "1073741824", "1073741824", "1.0 GiB"},
		{"min.cleanable.dirty.ratio", "1", "1", ""},
	} {
		value, meaning := settingText(c[0], c[1])
		require.Equal(t, c[2:], []string{value, meaning})
	}
}

func TestErrorsComeBelowTheTable(t *testing.T) {
	var out strings.Builder
	printTierPartitions(&out, []report.TierPartition{
		{Topic: "a", PendingSegments: 1, LastError: "access\n\tdenied"}, {Topic: "a", Partition: 1, LastError: "access denied"}, {Topic: "b"},
	})
	table, below, _ := strings.Cut(out.String(), "\n\n")
	require.NotContains(t, table, "denied")
	require.Equal(t, "topic a partition 0, 1: access denied\n", below)
}

func TestVersionWithoutLinkerFlags(t *testing.T) {
	of := func(module string, settings ...debug.BuildSetting) string {
		name, revision := buildVersion(&debug.BuildInfo{Main: debug.Module{Version: module}, Settings: settings})
		return name + " " + revision
	}
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef"}
	require.Equal(t, devVersion+" unknown", of("(devel)"))
	require.Equal(t, "v1.2.3 0123456789ab", of("v1.2.3", revision))
	require.Equal(t, devVersion+"+0123456789ab-dirty 0123456789ab",
		of("v0.0.0-20260101000000-0123456789ab+dirty", revision, debug.BuildSetting{Key: "vcs.modified", Value: "true"}))
}

func TestKafkaFlagsGetAHint(t *testing.T) {
	require.Contains(t, unknownFlag(newConsume(&clientFlags{}), "from-beginning"), "--offset beginning")
	require.Empty(t, unknownFlag(newProduce(&clientFlags{}), "from-beginning"))
}
