// Package background runs non-urgent work on low-priority threads, and returns surplus memory
// to the system.
//
// It owns the priority of those threads, the count of workers, and the spare processors that
// the Go scheduler has during compaction and uploads. May not touch: the priority of any other thread.
package background
