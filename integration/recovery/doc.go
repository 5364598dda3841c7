// Package recovery tests the built binary with the object store as its backup: flushing,
// losing every disk, recovering, and verifying. The long form has the larger clusters.
package recovery
