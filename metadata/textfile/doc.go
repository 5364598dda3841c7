// Package textfile reads text in the encodings that editors, spreadsheets and
// PowerShell save: UTF-8 with or without a byte order mark, and UTF-16 in either
// byte order. The result is UTF-8 without the mark. Line ends are left alone.
//
// Owns: the detection of the encoding. May not touch: files (callers open them).
// Goroutines: none. Files: none.
//
// Errors: ErrEncoding for text that cannot be decoded.
package textfile
