// Package inflate decodes DEFLATE (RFC 1951) from one buffer into another.
//
// The broker decompresses every gzip batch that a producer sends, so this code
// is on the hot path. Go's libraries decode streams: they fetch input byte by
// byte and copy output through a window. With both buffers in memory, a decoder
// can load eight bytes at a time and copy matches in place. On amd64 with AVX2
// and BMI2, the inner loop is assembly.
//
// The decoder accepts the same streams as zlib, which Java's clients use. It
// allocates nothing and starts no goroutine. Its errors are ErrCorrupt and
// io.ErrShortBuffer.
package inflate
