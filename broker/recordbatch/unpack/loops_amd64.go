package unpack

import "golang.org/x/sys/cpu"

var supported = cpu.X86.HasAVX2 && cpu.X86.HasBMI2

// lz4Loop decodes whole sequences from src[in] to dst[out], and returns the positions
// behind them. It stops near the end of either buffer, and before a sequence that is
// invalid or has a length with more than one extra byte.
//
//go:noescape
func lz4Loop(dst, src []byte, in, out int) (nextIn, nextOut int)

// snappyLoop is like lz4Loop. It also stops before a distance of four bytes.
//
//go:noescape
func snappyLoop(dst, src []byte, in, out int, tags *[256]snappyTag) (nextIn, nextOut int)

// zstdLoop decodes s.count sequences, at least one, to dst[out]. Their bit stream starts
// at stream[wordBytes]. The loop reads slackBytes past the literals. It returns the
// position in dst and how many literals it used, or false.
//
//go:noescape
func zstdLoop(s *sequences, dst, literals, stream []byte, out int) (nextOut, used int, ok bool)
