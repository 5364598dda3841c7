// Package disk is the interface to the files that a node stores. Tests inject errors and
// power losses behind it. integration/archrules lists the packages that reach files
// directly, such as those that read an operator's settings and keys.
//
// Owns: the FS and File ports; Handle and Region, the reference-counted views of
// files that responses are made of; OS, the real implementation; Ballast, a wrapper that reserves space to
// release when the disk is full; Watchdog, a wrapper that notices calls that hang and syncs that are slow;
// ReadAhead, which fills the page cache for sequential readers; PageOrigin, which proves that cached pages did not come
// from the disk; MemoryPool, which tells that Regions are scarce; Mutex and RWMutex, for locks that are held
// over a call to the disk.
//
// May not touch: logs, segments or metadata.
//
// Goroutines: a Watchdog has one that ticks, one that judges the syncs, and one for each directory's probes. A
// HandleCache has a timer while it holds files. LoadInBackground runs up to eight, which nobody waits for.
//
// Durability contract, which disktest.Crash enforces: data written is durable after
// File.SyncData returned nil; a file created, renamed, linked or removed is
// durable after SyncDir of its folder returned nil. Everything else may be
// lost, or kept, in part, at a power loss.
//
// Errors: those of the os package (errors.Is with os.ErrNotExist, os.ErrExist),
// and ErrLocked.
package disk
