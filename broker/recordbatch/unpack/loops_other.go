//go:build !amd64

package unpack

// supported is false, so no function calls a loop.
const supported = false

func lz4Loop(_, _ []byte, in, out int) (nextIn, nextOut int) { return in, out }

func snappyLoop(_, _ []byte, in, out int, _ *[256]snappyTag) (nextIn, nextOut int) { return in, out }

func zstdLoop(_ *sequences, _, _, _ []byte, _ int) (nextOut, used int, ok bool) { return 0, 0, false }
