// Package columns turns records into rows. It reads a schema of Avro, Protobuf or JSON as a
// Shape, extends a table's columns by that shape, and appends records to Arrow batches.
//
// Each field starts with one column, and gains another whenever its type changes to one that the existing columns
// cannot store. A value goes to the first of these columns that stores it without loss, regardless of its schema
// version. A Layout lists the columns, each with a label that records which field it stores.
//
// Events takes the row out of one of Debezium's change events. Such a row's schema may also be one of Kafka Connect,
// whose logical types become decimals, dates and times. Of Protobuf and JSON Schema, only decimals do.
//
// A value that does not decode, or that passes its budget, never fails a call: its row gets
// the bytes in _raw and the reason in _error. The package is pure. Goroutines: none.
package columns
