// Package timeline dates the records of a partition: how far back they go, since when the disk has them, and which
// of them a retention would delete. It reads the catalog and the leader's local log.
//
// A year can be a million objects, whose timestamps are in no order. So a Timeline remembers an outline of the
// catalog, and reads only what has changed. A Budget bounds that reading. A call that runs out of it returns
// ErrUnfinished, and the next call continues.
//
// Two kinds of records have no date in the catalog or in memory: those of a local segment that another process or
// leader has written, and the rest of an object that a trim has cut. A Timeline scans them as far as its Source
// allows, and continues at the next call. Until then, their History says what is in doubt.
//
// Goroutines: none. Nothing here is safe for concurrent use.
package timeline
