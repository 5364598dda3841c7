package textfile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestEncodings(t *testing.T) {
	for in, want := range map[string]string{
		"":                                      "",
		"a\r\n":                                 "a\r\n",
		"\xef\xbb\xbfé\n":                       "é\n",
		"\xef\xbb":                              "\xef\xbb",
		"\xef\xbb\xbf\xff":                      "\xff",
		"\xff\x01\x80":                          "\xff\x01\x80",
		"\xff\xfea\x00\xe9\x00\x3d\xd8\x00\xde": "aé😀",
		"\xfe\xff\x00a\x00\xe9":                 "aé",
	} {
		require.Equal(t, strings.ReplaceAll(want, "\r", ""), Text([]byte(in)), "Text(%q)", in)
		got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(in))))
		require.NoError(t, err)
		require.Equal(t, want, string(got), "NewReader(%q)", in)
	}
}

func TestLatin1IsFoundAnywhereInAFile(t *testing.T) {
	comments := strings.Repeat("# ascii\n", 1000)
	for _, last := range []string{"é", "\xe9"} {
		require.Equal(t, comments+"é", Decode([]byte(comments+last)))
	}
}

func TestReadRefusesUTF32AndUTF16WithoutAMark(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	for _, in := range []string{"a\x00b\x00", "\x00a\x00b", "\xff\xfe\x00\x00a\x00\x00\x00"} {
		require.NoError(t, os.WriteFile(name, []byte(in), 0o600))
		_, err := Read(name)
		require.ErrorIs(t, err, errNUL, "%q", in)
	}
}

func TestALineArrivesWhileTheInputStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, in := range []string{"ab\n", "\xff\xfea\x00b\x00\n\x00"} {
			r, w := io.Pipe()
			go func() { _, _ = io.WriteString(w, in) }()
			buf := make([]byte, 16)
			n, err := NewReader(r).Read(buf)
			require.NoError(t, err)
			require.Equal(t, "ab\n", string(buf[:n]))
		}
	})
}
