package sasl

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func TestAJAASFileIsReadLikeAConfigurationFile(t *testing.T) {
	text := "KafkaServer {\r\n" + plainModule + " required user_a=\"pä\";\r\n};\r\n"
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	for _, saved := range []string{"\xef\xbb\xbf" + text, utf16} {
		file := filepath.Join(t.TempDir(), "jaas.conf")
		require.NoError(t, os.WriteFile(file, []byte(saved), 0o600))
		modules, err := readJAASServerSection(file, "L")
		require.NoError(t, err)
		require.Len(t, modules, 1)
		require.Equal(t, "pä", modules[0].Options["user_a"])
	}
}
