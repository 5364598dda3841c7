// Package format parses Avro, Protobuf and JSON Schema, compares two schemas, and
// converts values between their wire form and JSON.
//
// Schemas and values come from users, so every function bounds its work: see
// [Budget], [MaxSchemaBytes] and the constants beside it. A reference resolves only to an
// [Import] or to a built-in Protobuf file. Nothing opens a file or a URL.
//
// The bounds count steps, not time, so every machine gives the same answer. A name, a path or
// a referenced Avro type counts again at each use. A subschema that only a $dynamicAnchor
// reaches is outside the count for checking a value. A registered schema may take four times
// as much to parse as a new one. Past that, its text is served, but its records do not decode.
//
// Parsing is lenient in these cases:
//
//   - An Avro default need not fit its type. Encoding then needs a value for the field.
//   - Protobuf that protoc refuses is accepted if its records are unambiguous, as with an
//     undeclared option. It is stored as written, and never normalized. Still refused are an
//     import without a reference, a dash in a name, an empty enum or oneof, and a field number
//     that repeats or is from 19,000 to 19,999.
//   - A JSON Schema may repeat an $id, and a $ref then finds one of the copies. An unknown
//     type is refused in every draft.
//
// The verdicts on Avro are those of Avro's Java library, but a refusal names only the first field.
//
// Goroutines: none. A [Schema] is safe for concurrent use.
//
// # Limits
//
// These add to the limits in docs/schemas.md:
//
//   - Parsing a schema, or comparing two, may take 2,000,000 steps and 64 MiB.
//   - A JSON Schema with its references has at most 10,000 objects and booleans, 1,000 different
//     targets of $ref, and about 2,000 ids that are URLs.
//   - An Avro array of nulls has at most 4,096 elements.
//   - A JSON number has at most 2,000 characters, and an exponent of 2,000.
//   - Encoding refuses a value that takes too many steps to check, or that needs a JSON Schema pattern
//     with a lookahead, a backreference or more than 2 KiB.
//   - An Avro decimal with more digits than its schema allows decodes, but encoding refuses it.
package format
