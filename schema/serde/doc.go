// Package serde reads and writes keys and values in Confluent's framing: a zero byte,
// a schema id of four bytes, and the payload. It gets the schemas from a registry, and
// uses only the routes for ids and for versions of subjects.
//
// An [*UnavailableError] says nothing about a record, and a later call may succeed.
// Any other error of [Codec.Schema] or [Codec.Decode] means that the record is bad.
//
// Goroutines: none. A [Codec] and an [Encoder] are safe for concurrent use.
package serde
