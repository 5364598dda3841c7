//go:build !amd64

package inflate

var hasAssembly = false

func fastLoop(_, _ []byte, bit, out int, _, _ *[1 << literalBits]entry) (nextBit, nextOut int) {
	return bit, out
}
