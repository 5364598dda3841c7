package keystore

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func TestPEMIsReadLikeAConfigurationFile(t *testing.T) {
	own := issue(t, nil, "own")
	text := own.store().Key + own.store().Certificates
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().
		String(strings.ReplaceAll(text, "\n", "\r\n"))
	for _, saved := range []string{"\xef\xbb\xbf" + text, strings.ReplaceAll(text, "\n", "\r"), utf16} {
		c, err := decodeStore([]byte(saved), Source{}, true)
		require.NoError(t, err)
		require.True(t, own.key.Equal(c.key))
		require.True(t, own.cert.Equal(c.certs[0]))
	}
}
