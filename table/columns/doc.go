// Package columns turns records into rows. It reads a schema of Avro, Protobuf or JSON as a
// Shape, extends a table's columns by that shape, and appends records to Arrow batches.
//
// A value that does not decode, or that its column cannot hold, never fails a call: its row gets
// the bytes in _raw and the reason in _error. The package is pure. Goroutines: none.
package columns
