// Package bundle declares the references that cross zones in place of a bucket topic's
// records, and the port to the store that holds those records. A bundle is one object
// with the batches that a broker received within a moment, for any partitions.
// broker/bucket/forward has the invariants, and tiering/bundlestore implements the port.
//
// Goroutines: none.
package bundle
