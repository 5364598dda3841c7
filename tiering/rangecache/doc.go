// Package rangecache is a bounded cache of byte ranges of remote objects, each
// range in a file of its own, so that cold reads too are sent with sendfile.
//
// Owns: the cache directory, its lock, its chunk files (FORMAT.md), the space
// that they may take, and the fills that bring ranges in. May not touch: object
// stores (ranges come through a Source), catalogs, record batches.
//
// Invariants:
//
//   - C1 The ranges never take more than LimitBytes, not even for a moment:
//     space is reserved before a file is made and given back after the file is
//     gone. Each file is charged whole disk blocks and a directory entry.
//   - C2 A range is visible only when all its bytes are there and its Source
//     has accepted them.
//   - C3 A range with an unreleased Region is never evicted: its bytes would stay
//     on the disk until the Region is released anyway.
//   - C4 At most one fill downloads a range at a time. Other readers wait for
//     that fill.
//   - C5 A fill outlives its caller's context, so the caller's next attempt finds
//     the range.
//   - C6 A file from before a restart is used only after its checksum was
//     verified. Damaged and short ranges are removed, and so are files with a
//     ScratchName. Other files never are.
//   - C7 No reader waits for space while holding a range, and a prefetch never
//     waits at all.
//   - C8 A fill starts only if it leaves more than ReservedBytes free on the
//     disk. Otherwise a reader's fill first evicts a few older ranges. If that is
//     not enough, the read bypasses the cache.
//   - C9 Ranges that were read are evicted before unread ones, so that read-ahead is not
//     wasted. An unread range goes first only after two minutes, or while unread ranges
//     fill three quarters of the cache.
//
// Goroutines: one per fill, queued or running; Close cancels them and waits.
//
// Lock order: one mutex, never held over I/O.
//
// Errors: ErrTooLarge (the range can never fit: read it without the cache),
// ErrStorage (the cache's own disk failed or has no room, wrapped), ErrClosed, the Source's
// errors, and the context's.
package rangecache
