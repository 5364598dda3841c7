// Package journalobject names, encodes and reads the objects of the journal. FORMAT.md has their bytes.
//
// tiering/journal writes the objects, and tiering/replay turns them into segment objects.
//
// Others can write to a bucket, so an object is outside input. Nothing here allocates more than PiecesMax entries or
// PieceBytesMax bytes for one.
//
// May not touch: any object; it only reads them.
//
// Goroutines: ReadEach has a bounded number, which end with it.
//
// Errors: those of the store. A damaged object gives a *manifest.CorruptError.
package journalobject
