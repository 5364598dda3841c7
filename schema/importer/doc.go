// Package importer copies the schemas of another registry with their ids and version numbers:
// once for `schema import`, and in rounds for a mirror.
//
// It only reads the source. It never gives an id a second meaning: the target refuses such a
// version, and the import names it and continues. Permanent deletions are not copied.
// If the source then uses a version's number again, a mirror gives the new version a higher one.
//
// Goroutines: a few during a Read.
package importer
