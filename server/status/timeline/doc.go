// Package timeline dates the records of a partition: how far back they go, since when the disk has them, and which
// of them a retention would delete. It reads the catalog and the leader's local log, and never the object store.
//
// A year can be a million objects, whose timestamps are in no order. So a Timeline remembers an outline of the
// catalog, and reads only what has changed. A Budget bounds that reading. A call that runs out of it returns
// ErrUnfinished, and the next call continues.
//
// Goroutines: none. Nothing here is safe for concurrent use.
package timeline
