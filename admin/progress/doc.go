// Package progress draws the progress bar of a long command on a terminal.
package progress
