//go:build !planted

package planted

// Built reports whether this build has the bugs.
const Built = false

// Set does nothing in this build. It lets the tests of the bugs compile without the tag.
func Set(Bug) {}

// On reports whether a bug is switched on: never, in this build.
func On(Bug) bool { return false }
