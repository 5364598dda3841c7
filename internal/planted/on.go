//go:build planted

package planted

import "sync/atomic"

// Built reports whether this build has the bugs.
const Built = true

var current atomic.Value

// Set switches one bug on in the whole process, or none with "".
func Set(b Bug) { current.Store(b) }

// On reports whether a bug is switched on.
func On(b Bug) bool { return current.Load() == b }
