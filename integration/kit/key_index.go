package kit

import (
	"encoding/binary"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// HasKeyIndex reports whether the segment object in a file has a key index, which its footer's version says.
func HasKeyIndex(t testing.TB, path string) bool {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	footerBytes := int(binary.BigEndian.Uint32(data[len(data)-16:]))
	return binary.BigEndian.Uint16(data[len(data)-footerBytes:]) == 4
}
