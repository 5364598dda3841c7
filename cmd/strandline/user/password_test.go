package user

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPasswordFileIsReadLikeAConfigurationFile(t *testing.T) {
	for _, in := range []string{
		"pä ß", "pä ß\n", "pä ß\r\n", "pä ß\r", "pä ß\n\n", "\r\npä ß\r\n \t\r\n", "\xef\xbb\xbfpä ß\r\n", "pä ß\r\n\x1a",
		"p\xe4 \xdf\n",
		"\xff\xfep\x00\xe4\x00 \x00\xdf\x00\r\x00\n\x00", "\xfe\xff\x00p\x00\xe4\x00 \x00\xdf",
	} {
		got, err := passwordFrom(strings.NewReader(in))
		require.NoError(t, err, "%q", in)
		require.Equal(t, "pä ß", got, "%q", in)
	}
	for _, kept := range []string{" a ", `"a"`, `#a\n=b`, strings.Repeat("a", passwordMaxBytes)} {
		got, err := passwordFrom(strings.NewReader(kept + "\n"))
		require.NoError(t, err)
		require.Equal(t, kept, got)
	}
}

func TestARefusedPasswordNamesTheCause(t *testing.T) {
	for in, cause := range map[string]string{
		"":                                      "is empty",
		"\xef\xbb\xbf\r\n":                      "is empty",
		"a\nb\n":                                "has 2 lines",
		"abc\x00":                               "NUL",
		"\xff\xfe\x00\x00a\x00\x00\x00":         "NUL",
		"p\x00\xe4\x00 \x00\xdf\x00":            "NUL",
		strings.Repeat("a", passwordMaxBytes+1): "is longer",
		"a" + strings.Repeat("\n", fileMaxBytes) + "b": "is longer",
	} {
		_, err := passwordFrom(strings.NewReader(in))
		require.ErrorContains(t, err, cause)
	}
}
