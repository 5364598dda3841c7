package inflate

import "golang.org/x/sys/cpu"

var hasAssembly = cpu.X86.HasAVX2 && cpu.X86.HasBMI2

// fastLoop is the loop of Decoder.fast in assembly. It needs eight bytes of src after
// the one that holds bit.
//
//go:noescape
func fastLoop(dst, src []byte, bit, out int, literal, distance *[1 << literalBits]entry) (nextBit, nextOut int)
