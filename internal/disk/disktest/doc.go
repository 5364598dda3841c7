// Package disktest has test doubles of disk.FS.
//
// Crash is a file system in memory that can be cloned as it would be after a power loss:
// unsynced data is torn or lost, and unsynced folder entries are lost or kept. Fault wraps a
// file system and fails the i-th call that matches.
package disktest
