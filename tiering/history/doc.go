// Package history reads a partition as its manifests show it, now or at an earlier time.
//
// A View is the checked list of objects in one manifest. ChooseView finds the View of a time, and AdoptView
// makes an attached partition list it (view*.go). For `strandline topic restore`, a PastPartition adds later
// uploads to a View, and ReadStartMoves says when records were deleted (past_*.go). tiering/recovery chooses the
// topic that a name stood for.
//
// May not touch: any object; it only reads them.
//
// Invariants:
//
//   - H1 A PastPartition has all that was uploaded by its time, whatever the timestamps. The later uploads
//     follow as they were first uploaded, up to the first record or marker with a later timestamp.
//     Offsets among them that are left only in compacted form count as a loss.
//   - H2 It is a loss too if an upload was compacted because of records after the PastPartition's end.
//
// Goroutines: none.
//
// Errors: those of the store and the controller, and ErrSourceDiffers.
package history
