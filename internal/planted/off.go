//go:build !planted

package planted

// On reports whether a bug is switched on: never, in this build.
func On(Bug) bool { return false }
