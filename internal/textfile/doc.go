// Package textfile decodes text as editors, spreadsheets and PowerShell save it. Every
// file that an operator writes passes through it, whether it holds settings or a secret.
//
// Owns: encodings, byte order marks and line ends. May not touch: the syntax of the text.
//
// Goroutines: none. Files: it reads those that the caller names.
//
// Errors: ErrEncoding for text that cannot be decoded. No error quotes the text.
package textfile
