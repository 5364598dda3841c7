package recordbatch

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// lz4MagicBytes is the size of an LZ4 frame's magic number. Clients of message format v0 wrongly include it in the
// descriptor checksum, unlike LZ4 libraries. Formats v1 and v2 use the standard checksum.
const lz4MagicBytes = 4

// lz4DescriptorEnd is the position of the descriptor's checksum; 0 where the
// frame is too short to have one.
func lz4DescriptorEnd(frame []byte) int {
	end := lz4MagicBytes + 2
	if len(frame) > lz4MagicBytes && frame[lz4MagicBytes]&lz4FlagSize != 0 {
		end += 8
	}
	if len(frame) <= end {
		return 0
	}
	return end
}

// withStandardLZ4Checksum returns a frame of message format v0 with the standard LZ4 descriptor
// checksum. It copies the frame if the checksum must change.
func withStandardLZ4Checksum(frame []byte) []byte {
	end := lz4DescriptorEnd(frame)
	if end == 0 {
		return frame
	}
	right := lz4DescriptorChecksum(frame[lz4MagicBytes:end])
	if frame[end] == right {
		return frame
	}
	out := bytes.Clone(frame)
	out[end] = right
	return out
}

// setV0LZ4Checksum gives a frame the checksum that readers of format v0 expect.
func setV0LZ4Checksum(frame []byte) {
	if end := lz4DescriptorEnd(frame); end > 0 {
		frame[end] = lz4DescriptorChecksum(frame[:end])
	}
}

func lz4DescriptorChecksum(b []byte) byte { return byte(xxh32(b) >> 8) }

// xxh32 is the XXH32 hash with seed 0. The LZ4 library does not export its own.
func xxh32(b []byte) uint32 {
	const (
		prime1 = 2654435761
		prime2 = 2246822519
		prime3 = 3266489917
		prime4 = 668265263
		prime5 = 374761393
	)
	h, size := uint32(prime5), uint32(len(b))
	if len(b) >= 16 {
		v := [4]uint32{(prime1 + prime2) % (1 << 32), prime2, 0, 1<<32 - prime1}
		for ; len(b) >= 16; b = b[16:] {
			for i := range v {
				v[i] = bits.RotateLeft32(v[i]+binary.LittleEndian.Uint32(b[4*i:])*prime2, 13) * prime1
			}
		}
		h = bits.RotateLeft32(v[0], 1) + bits.RotateLeft32(v[1], 7) + bits.RotateLeft32(v[2], 12) +
			bits.RotateLeft32(v[3], 18)
	}
	h += size
	for ; len(b) >= 4; b = b[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(b)*prime3, 17) * prime4
	}
	for _, c := range b {
		h = bits.RotateLeft32(h+uint32(c)*prime5, 11) * prime1
	}
	h = (h ^ h>>15) * prime2
	h = (h ^ h>>13) * prime3
	return h ^ h>>16
}
