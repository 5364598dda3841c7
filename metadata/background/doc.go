// Package background runs non-urgent work on low-priority threads.
//
// It owns the priority of those threads. May not touch: the rest of the process,
// whose threads stay as they are.
package background
