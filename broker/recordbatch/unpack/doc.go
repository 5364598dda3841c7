// Package unpack decompresses ordinary lz4, snappy and zstd data from one buffer
// into another, faster than the libraries do.
//
// The broker decompresses every batch that a producer sends. Records have short
// literals and matches of unpredictable length, so a general decoder loses most of
// its time to mispredicted branches. The loops here copy a fixed 32 or 64 bytes
// and advance by the true length. They are assembly for amd64 with AVX2 and BMI2.
//
// The package refuses nothing. A function returns false for data that is invalid
// or unusual, for output that does not fit, and on any other processor. The caller
// then decodes the data with the library, and reports the library's error. Data that
// a function accepts gives the same output in the library.
//
// A function may overwrite all of dst. It touches no memory outside its buffers,
// and starts no goroutine.
package unpack
