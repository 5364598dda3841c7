// Package textfile decodes text as editors, spreadsheets and PowerShell save it. Settings,
// passwords and PEM stores pass through it. It also quotes and lists names for messages.
//
// Owns: encodings, byte order marks and line ends. May not touch: the syntax of the text.
//
// Goroutines: none. Files: it reads those that the caller names.
//
// Errors: those of the file system, and one for a NUL. No error quotes the text.
package textfile
