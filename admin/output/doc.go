// Package output formats what several commands print: names that are safe for a terminal
// or a shell, counts, sizes, JSON lines and errors by partition. It opens no connection.
package output
