package output

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/storage/producerstate"
)

func TestNamesStayOnTheirLine(t *testing.T) {
	for in, want := range map[string]string{
		"billing":     "billing",
		"a b/ü":       "a b/ü",
		`say "x"`:     `say "x"`,
		"":            "",
		"a\tb":        `"a\tb"`,
		"a\nb":        `"a\nb"`,
		"\x1b[31mred": `"\x1b[31mred"`,
		"\xff\xfe":    `"\xff\xfe"`,
		"a\u202eb":    `"a\u202eb"`,
	} {
		require.Equal(t, want, SafeName(in))
	}
}

// A command that a message gives names the group that it is about.
func TestAMirroredTransactionSendsTheUserToTheSource(t *testing.T) {
	require.Contains(t, OpenTransactionText(&report.OpenTransaction{ProducerID: 7}), "txn list --producer-id 7")
	text := OpenTransactionText(&report.OpenTransaction{ProducerID: 7 | producerstate.MirroredBit})
	require.Contains(t, text, OpenAtSource)
	require.NotContains(t, text, "txn list")
}

func TestShellWords(t *testing.T) {
	require.Equal(t, "billing-2.x", ShellQuote("billing-2.x"))
	shell, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("bash is not installed")
	}
	for _, word := range []string{
		"a b", "it's", `a"b\c`, "$HOME `id`", "a\tb\nc", "\x1b[31m'\"red", "\xff\xfe", "~", "ü",
	} {
		out, err := exec.Command(shell, "-c", "printf %s "+ShellQuote(word)).Output()
		require.NoError(t, err, word)
		require.Equal(t, word, string(out))
		require.Equal(t, ShellQuote(word), SafeName(ShellQuote(word)), "it steers no terminal")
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
		value, meaning := SettingText(c[0], c[1])
		require.Equal(t, c[2:], []string{value, meaning})
	}
}

func TestTheTimeOfAnAttachmentIsNoDuration(t *testing.T) {
	_, meaning := SettingText("attach.as.of.ms", "1798634046109")
	require.Equal(t, "2026-12-30T12:34:06.109Z", meaning)
}
