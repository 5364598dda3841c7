// Package columns turns records into rows. It reads a schema of Avro, Protobuf or JSON as a
// Shape, extends a table's columns by that shape, and appends records to Arrow batches.
//
// A field has one column at first, and a further one for each later type that those cannot hold.
// A value goes to the first column of its field that holds it exactly, so its place does not
// depend on the version of its schema. A Layout has the columns, and says what each one holds.
//
// A value that does not decode, or that passes its budget, never fails a call: its row gets
// the bytes in _raw and the reason in _error. The package is pure. Goroutines: none.
package columns
