// Package format parses Avro, Protobuf and JSON Schema, compares two schemas, and
// converts values between their wire form and JSON.
//
// Schemas and values come from users, so every function bounds its work: see
// [Budget], [MaxSchemaBytes] and the constants beside it. A reference resolves only to an
// [Import] or to a built-in Protobuf file. Nothing opens a file or a URL.
//
// Goroutines: none. A [Schema] is safe for concurrent use.
package format
