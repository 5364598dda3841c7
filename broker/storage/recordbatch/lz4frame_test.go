package recordbatch

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The frames of v0 that kafka-python writes have a checksum of their own kind;
// those of v1 have the right one.
func TestLZ4FramesOfV0(t *testing.T) {
	for name, repaired := range map[string]bool{
		"kafka-python-v0-lz4": true,
		"kafka-python-v1-lz4": false,
		"sarama-v1-lz4":       false,
	} {
		set, err := os.ReadFile("testdata/" + name + ".set")
		require.NoError(t, err)
		m, _, err := firstMessage(set)
		require.NoError(t, err)
		_, pos := m.field(m.keyPosition())
		frame, _ := m.field(pos)
		right := withStandardLZ4Checksum(frame)
		require.Equal(t, repaired, !bytes.Equal(frame, right), name)
		_, err = LZ4.Decompress(nil, right, 1<<20)
		require.NoError(t, err, name)
		if repaired {
			_, err = LZ4.Decompress(nil, frame, 1<<20)
			require.Error(t, err, "the library checks it")
			setV0LZ4Checksum(right)
			require.Equal(t, frame, right)
		}
	}
	for _, short := range [][]byte{nil, {4}, {4, 0x22, 0x4d, 0x18}, {4, 0x22, 0x4d, 0x18, 0x68, 0x40}} {
		require.Equal(t, short, withStandardLZ4Checksum(short))
		setV0LZ4Checksum(short)
	}
}

func TestXXH32(t *testing.T) {
	// As published with the hash.
	require.Equal(t, uint32(0x02cc5d05), xxh32(nil))
	require.Equal(t, uint32(0x550d7456), xxh32([]byte("a")))
	require.Equal(t, uint32(0x32d153ff), xxh32([]byte("abc")))
	require.Equal(t, uint32(0xe85ea4de), xxh32([]byte("The quick brown fox jumps over the lazy dog")))
}
