//go:build !linux

package background

// Enter does nothing: outside Linux, a priority applies to the whole process.
func Enter() {}

// Yield does nothing.
func Yield() {}
